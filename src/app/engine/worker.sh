# Starts a worker on a node. bundle.rs puts `program`, `version` and `is_python` in front.
# The version is checked here too, because an older hcddl has no worker that could refuse.

advice="install hcddl $version on every node"

if "$is_python"; then
    exec "${HCDDL_NODE_PYTHON:-$program}" -c '
import sys
_, version, advice, *arguments = sys.argv
sys.path[:] = filter(None, sys.path)
try:
    import hcddl
except ImportError as error:
    sys.exit(f"{sys.executable} cannot import hcddl: {error}; {advice}")
if hcddl.__version__ != version:
    sys.exit(f"{sys.executable} has hcddl {hcddl.__version__}; {advice}")
from hcddl._shipping import work
sys.exit(work(*arguments))
' "$version" "$advice" "$@"
fi

[ -x "$program" ] || program=${program##*/}
if ! command -v "$program" >/dev/null; then
    echo "$program is not in PATH; $advice" >&2
    exit 2
fi
found=$("$program" --version) || exit
case "$found " in
"hcddl $version "*) exec "$program" study-worker "$@" ;;
esac
echo "$program is $found; $advice" >&2
exit 2
