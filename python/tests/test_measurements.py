"""Files of ping, Mahimahi, FedScale and cloud providers give the times of a calculation by hand."""

import bisect
import json
import os
import pickle
import random
import re
import subprocess

import numpy as np
import pytest

import hcddl

pytestmark = pytest.mark.filterwarnings("ignore::hcddl.HcddlWarning")
BASE = {"topology": "flat(1)", "model": "softmax", "training": {"rounds": 1}, "devices": {"default": "instant"}}


@pytest.fixture
def simulate(tmp_path):
    def simulate(files, **keys):
        for name, content in files.items():
            (tmp_path / name).write_bytes(content.encode() if isinstance(content, str) else content)
        (tmp_path / "s.yml").write_text(json.dumps(BASE | keys))
        return hcddl.simulate(tmp_path / "s.yml", timing_only=True).summary

    return simulate


@pytest.mark.parametrize("flags", [[], ["-D"]])
def test_a_real_ping_gives_its_round_trips(simulate, flags):
    text = subprocess.check_output(["ping", "-c3", "-i0.2", *flags, "127.0.0.1"], text=True)
    rtts = [float(rtt) / 1e3 for rtt in re.findall(r"time=([\d.]+)", text)]
    network = {"lan": {"latency": {"name": "empirical", "csv": "ping.txt"}}}
    drawn = simulate({"ping.txt": text}, network=network, training={"rounds": 600})
    assert drawn.virtual_time_s / 600 == pytest.approx(np.mean(rtts), abs=4 * np.std(rtts) / 1200**0.5 + 1e-9)
    assert simulate({}, traces=[{"where": "workers", "csv": "ping.txt"}]).virtual_time_s == pytest.approx(rtts[0])


@pytest.mark.parametrize(
    "line",
    [
        "64 bytes from 192.0.2.1: icmp_seq={0} ttl=57 time={1}.0 ms\n",
        "64 bytes from 192.0.2.1: seq={0} ttl=57 time={1}.000 ms\n",
        "64 Bytes von 192.0.2.1: icmp_seq={0} ttl=57 Zeit={1},0 ms\n",
        "[170000000{0}.5] 64 bytes from 192.0.2.1: icmp_seq={0} ttl=57 time={1} ms\n",
        "Reply from 192.0.2.1: bytes=32 time={1}ms TTL=57\r\n",
        "64 バイト応答 送信元 192.0.2.1: icmp_seq={0} ttl=57 時間={1}ミリ秒\n",
    ],
)
def test_each_ping_is_a_trace(simulate, line):
    files = {"p": line.format(1, 600) + line.format(2, 100)}
    run = simulate(files, traces=[{"where": "workers", "csv": "p"}], training={"rounds": 4})
    assert run.virtual_time_s == pytest.approx(1.4)


@pytest.mark.parametrize("profile", ["ideal", "lan-gige"])
def test_a_mahimahi_trace_delivers_a_packet_at_each_line(simulate, profile):
    draw = random.Random(1)
    lines = {way: sorted(draw.choices(range(700), k=count)) for way, count in [("down", 900), ("up", 150)]}
    run = simulate(
        {f"lte.{way}": "".join(f"{ms}\n" for ms in times) for way, times in lines.items()},
        traces=[{"where": "workers", "csv": f"lte.{way}"} for way in lines],
        network={"lan": {"profile": profile, "latency": "5ms"}},
        model={"name": "mlp", "hidden": [256]},
        training={"rounds": 10},
    )
    now = 0
    for way in ["down", "up"] * 10:
        looped = [turn * lines[way][-1] + ms for turn in range(9) for ms in lines[way]]
        now = looped[bisect.bisect(looped, now) + run.bytes_up // 10 // 1448] + 5
    assert run.virtual_time_s == pytest.approx(now / 1e3, rel=0.03)


@pytest.mark.parametrize(("number", "protocol"), [(float, 2), (np.float64, 3), (np.int64, 4), (np.float32, 5)])
def test_fedscale_files_give_its_formula(simulate, number, protocol):
    devices = {key: {"computation": number(10 * key), "communication": number(100)} for key in (1, 2, 10)}
    spans = {"active": [number(7), number(50)], "inactive": [number(30), number(60)], "finish_time": 99, "model": "x"}
    files = {"capacity": pickle.dumps(devices, protocol), "behave": pickle.dumps({1: spans, 2: {}}, protocol)}
    keys = {"topology": "flat(2)", "devices": {"default": "instant", "list": {"file": "capacity"}}}
    run = simulate(files, **keys)
    assert run.virtual_time_s == pytest.approx(3 * 32 * 0.02 + run.bytes_up * 8 / 100e3, rel=0.01)
    keys = {"devices": {"default": "instant", "workers": "fixed(20s)"}, "training": {"rounds": 2}}
    # The second job fits only after 99 + 7 s, and the server notices the return a second later.
    assert simulate({}, traces=[{"where": "workers", "csv": "behave"}], **keys).virtual_time_s == pytest.approx(127)


def test_a_pickle_is_not_executed(simulate, tmp_path):
    class Folder:
        def __reduce__(self):
            return os.mkdir, (str(tmp_path / "made"),)

    with pytest.raises(hcddl.HcddlError, match="device `1`"):
        simulate({"capacity": pickle.dumps({1: Folder()})}, devices={"list": {"file": "capacity"}})
    assert not (tmp_path / "made").exists()


@pytest.mark.parametrize(("first", "second"), [("worker1", "worker2"), ("9", "10"), ("pi9", "pi10")])
def test_a_column_gives_each_client_its_trace(simulate, first, second):
    files = {"t.csv": f"time_s,client,rtt_ms\n0,{second},500\n0,{first},100\n9,{second},1\n"}
    devices = {"default": "instant", "nodes": {"worker1": "fixed(1s)"}}
    run = simulate(files, topology="flat(2)", devices=devices, traces=[{"where": "workers", "csv": "t.csv"}])
    assert run.virtual_time_s == pytest.approx(1.1)


def test_workers_stay_in_the_region_of_their_server(simulate):
    files = {"m.csv": "Source,Hub,East,West,Far\nHub,0,80,,\nEast,70,0,,240\nWest,60,,0,240\nNew,9,9,9,\n"}
    matrix = {"csv": "m.csv", "unit": "ms", "round_trip": True}
    matrix["assign"] = {"global": "Hub", "local1": "East", "local2": "West"}
    keys = {"topology": {"name": "tree", "fanout": [2, 4]}, "network": {"lan": {"latency": "1ms"}, "latencies": matrix}}
    assert simulate(files, **keys).virtual_time_s == pytest.approx(0.077)
    matrix["assign"]["local2"] = "Far"
    with pytest.raises(hcddl.HcddlError, match="no value from `Far` to `Hub`"):
        simulate({}, **keys)


@pytest.mark.parametrize(
    ("content", "cause"),
    [
        ("5\n3\n", "line 2 .* never decrease"),
        ("PING 192.0.2.1\n3 packets transmitted, 0 received\n", "has no reply"),
        (2 * "64 bytes from 192.0.2.1: icmp_seq=1 ttl=57 time=1 ms\n", "line 2 .* another run"),
        (pickle.dumps({1: {"computation": 1}}), "devices.list.file"),
        (pickle.dumps({1: {"active": [1]}})[:-4], "truncated"),
        (pickle.dumps(dict(enumerate(2 * [{"active": [1]}]))), "deepcopy"),
    ],
    ids=range(6),
)
def test_a_file_that_cannot_be_a_trace_names_the_cause(simulate, content, cause):
    with pytest.raises(hcddl.HcddlError, match=f"(?s){cause}"):
        simulate({"file": content}, traces=[{"where": "workers", "csv": "file"}])


@pytest.mark.parametrize(
    ("encoding", "reply", "unit", "timeout"),
    [
        ("cp850", "Respuesta desde 192.0.2.1: bytes=32 tiempo{} TTL=57", "m", "Tiempo de espera agotado."),
        ("cp850", "Réponse de 192.0.2.1\xa0: octets=32 temps{} TTL=57", "\xa0ms", "Délai d'attente dépassé."),
        ("cp850", "Antwort von 2001:db8::1: Zeit{}", "ms", "Zeitüberschreitung der Anforderung."),
        ("cp866", "Ответ от 192.0.2.1: число байт=32 время{} TTL=57", "мс", "Превышен интервал ожидания."),
        ("gbk", "来自 192.0.2.1 的回复: 字节=32 时间{} TTL=57", "ms", "请求超时。"),
        ("cp932", "192.0.2.1 からの応答: バイト数 =32 時間 {} TTL=57", "ms", "要求がタイムアウトしました。"),
    ],
    ids=range(6),
)
def test_every_line_of_a_translated_ping_is_used_or_named(simulate, encoding, reply, unit, timeout):
    lines = ["", "Ping 192.0.2.1:", reply.format(f"=1100{unit}"), timeout, reply.format(f"<1{unit}"), ""]
    lines += ["    P: S = 3, R = 2, L = 1", "    (33% L),", "    Min = 0ms, Max = 1100ms, M = 550ms"]
    files = {"p": "\r\n".join(lines).encode(encoding)}
    with pytest.warns(hcddl.HcddlWarning) as caught:
        run = simulate(files, traces=[{"where": "workers", "csv": "p"}], training={"rounds": 3})
    assert run.virtual_time_s == pytest.approx(2.2005)
    said = " ".join(str(warning.message) for warning in caught)
    assert "1 of its 3 pings" in said and "1 in all, first line 4" in said and "1 of its 2 replies" in said


def test_a_zero_between_two_regions_is_no_measurement(simulate):
    files = {"m.csv": "Source,A,B,C,New\nA,,0,80,0\nB,30,,50,0\nC,80,50,,0\n"}
    matrix = {"csv": "m.csv", "unit": "ms", "round_trip": True, "assign": {"global": "A", "worker1": "B"}}
    with pytest.warns(hcddl.HcddlWarning, match="not measured"):
        assert simulate(files, network={"latencies": matrix}).virtual_time_s == pytest.approx(0.03)
    matrix["assign"]["worker1"] = "New"
    with pytest.raises(hcddl.HcddlError, match="no value from `New` to `A`"):
        simulate({}, network={"latencies": matrix})


@pytest.mark.parametrize(
    ("content", "keys", "warning"),
    [
        ("1\n2\n", {"traces": [{"where": "workers", "csv": "ramp-up.trace"}]}, "both directions"),
        ("time_s,rtt_ms\n0,9\n1,0\n", {"traces": [{"where": "workers", "csv": "ramp-up.trace"}]}, "on line 3"),
        (
            "host,rtt_ms\na,9\n",
            {"network": {"lan": {"latency": {"name": "empirical", "csv": "ramp-up.trace"}}}},
            "`host`",
        ),
        ("id,compute_ms\na,9\nb,3\n", {"devices": {"list": {"file": "ramp-up.trace"}}}, "1 of its 2 devices"),
    ],
    ids=range(4),
)
def test_what_is_doubtful_or_unused_is_named(simulate, content, keys, warning):
    with pytest.warns(hcddl.HcddlWarning, match=warning):
        simulate({"ramp-up.trace": content}, **keys)
