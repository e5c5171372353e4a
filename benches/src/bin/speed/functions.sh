# shellcheck shell=bash
# The words of rows.txt that are no programs.
cd /root/timed || exit
page=http://127.0.0.1:7680

GET() {
    case $1 in
    /api/events) grep -qm1 '^event: state' < <(curl -fsSN "$page$1") ;;
    /api/survival)
        # Each request calculates a further part.
        answer=$(curl -fsS "$page$1")
        while number=$(jq -e 'select(.running).number' <<<"$answer"); do answer=$(curl -fsS "$page$1?number=$number"); done
        ;;
    *) curl -fsS "$page$1" ;;
    esac
}

POST() {
    curl -fsS "$page$1" --json '{"id": "web", "changes": [{"change": "node-fails", "node": "node2"}]}'
}

crate() { "$SPEED" --crate "$1"; }
