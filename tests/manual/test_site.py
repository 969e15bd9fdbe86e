"""The site builds without warnings, loads nothing from other hosts, and its search finds the field's terms."""

import json
import re
import subprocess
import sys

import pytest
from pages import ROOT, read

# Each page must be among the first three results for its terms.
TERMS = {
    "index": ["federated learning", "distributed training"],
    "actors": ["deterministic discrete-event simulation", "worker", "aggregate"],
    "algorithms": ["aggregator"],
    "algorithms/client-selection": ["client"],
    "reproducibility": ["deterministic"],
    "algorithms/parameter-servers": ["parameter server"],
    "algorithms/robustness": ["Byzantine client", "poisoning", "attack"],
    "algorithms/compression": ["compression", "quantisation", "quantization", "sparsification"],
    "algorithms/synchronous": ["personalisation", "personalization"],
    "algorithms/split-learning": ["vertical federated learning"],
    "algorithms/privacy": ["differential privacy", "secure aggregation", "clip"],
    "how-to/model-a-network": ["bandwidth", "access link", "NIC"],
    "how-to/write-a-scenario": ["component", "option", "registry", "IID", "non-IID"],
    "how-to/explore-interleavings": ["invariant", "property"],
    "how-to/use-your-data": ["image"],
    "policy-interface": ["interface"],
    "how-to/run-flower-clients": ["Flower"],
    "performance": ["matrix multiplication"],
    "deployment": ["heartbeat", "restart", "incarnation", "registration endpoint"],
}


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    folder = tmp_path_factory.mktemp("site")
    subprocess.run([sys.executable, "-m", "mkdocs", "build", "--strict", "--site-dir", folder], cwd=ROOT, check=True)
    return folder


def test_search(site):
    wanted = {term: page for page, terms in TERMS.items() for term in terms}
    found = json.loads(subprocess.check_output(["node", ROOT / "tests/manual/search.js", site, *wanted]))
    wrong = [f"{term}: {found[term][:3]}" for term, page in wanted.items() if page not in found[term][:3]]
    assert not wrong, "\n".join(wrong)


def test_no_external_assets(site):
    pages = list(site.rglob("*.html"))
    assert pages
    external = re.compile(r"<(?:link|script|img)\b[^>]*(?:href|src)=\"(?:https?:)?//[^>]*>")
    assert [tag for page in pages for tag in external.findall(read(page))] == []
