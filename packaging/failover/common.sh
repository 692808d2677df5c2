# shellcheck shell=bash disable=SC2153,SC2154
# What the providers' scripts share. Each sets:
#
#   API                     the provider's URL
#   RUNNING, DONE, FAILED   the statuses of an action
#   resource, actions       the paths of the address and of its actions
#   HOLDER                  a jq filter that finds the server's id in the resource

fail() {
    echo "$*" >&2
    exit 1
}

# Prints this host's server id, from arguments such as a=101 b=102.
own_server() {
    local pair
    for pair in "$@"; do
        [[ $pair =~ ^[^=]+=[0-9]+$ ]] || fail "the arguments must be HOST=SERVER-ID, not $pair"
        [[ ${pair%=*} != "$GAGGLE_HOST" ]] || { echo "${pair#*=}" && return; }
    done
    fail "add $GAGGLE_HOST=SERVER-ID to failover.command"
}

# api PATH [JSON]: sends a GET or a POST, and sets `status` and `body`. If that fails, `problem` says why.
api() {
    local response options=(--silent --connect-timeout 3 --max-time 10 --write-out '\n%{http_code}')
    (($# == 1)) || options+=(--header 'Content-Type: application/json' --data "$2")
    # In an argument, every user of the machine could read the token.
    if ! response=$(printf 'Authorization: Bearer %s\n' "$GAGGLE_FAILOVER_TOKEN" |
        curl -q "${options[@]}" --show-error --header @- "${GAGGLE_FAILOVER_API:-$API}$1" 2>&1); then
        status=000 body='' problem=$(grep -o 'curl: .*' <<<"$response")
        return 1
    fi
    body=${response%$'\n'*} status=${response##*$'\n'}
    [[ $status != 2?? ]] || return 0
    problem="the provider responded to $1 with $status $(field '.error.message // .message')"
    return 1
}

# Prints a part of the last response, or nothing if that is not JSON.
field() {
    jq -r "$1" <<<"$body" 2>/dev/null || true
}

# Ends the script with the reason of the last failure.
give_up() {
    fail "$problem"
}

pause() {
    ((SECONDS < 40)) || fail "the provider has not finished in $SECONDS seconds${problem:+: $problem}"
    sleep "$1"
}

# Asks where the address is, and sets `holder` to a server id or null. It fails if the provider cannot say.
locate() {
    api "$resource" && holder=$(field "$HOLDER") && [[ -n $holder ]]
}

# move SERVER PATH JSON: starts an action, and waits until the address is at that server.
#
# If this fails, another host takes the address. So a lost response or a failed poll is no failure: the address's
# location decides.
move() {
    local action
    until api "$2" "$3"; do
        # The request may have arrived, or an earlier action still locks the address.
        [[ $status == @(000|423|5??) ]] || return 1
        until pause 1 && locate; do :; done
        [[ $holder != "$1" ]] || return 0
    done
    action=$actions/$(field .action.id)
    while true; do
        case $(field .action.status) in
        "$DONE") return 0 ;;
        "$RUNNING") ;;
        "$FAILED") break ;;
        *) if locate && [[ $holder == "$1" ]]; then return 0; fi ;;
        esac
        pause 0.5
        api "$action" || true
    done
    problem="the provider's action failed: $(field '.action | .error.message // .status')"
    locate && [[ $holder == "$1" ]]
}

hash curl jq || fail "install curl and jq"
[[ -n ${GAGGLE_HOST:-} && -n ${GAGGLE_FLOATING_ADDRESS:-} ]] || fail "set GAGGLE_HOST and GAGGLE_FLOATING_ADDRESS, as Gaggle does"
[[ -n ${GAGGLE_FAILOVER_TOKEN:-} ]] || fail "failover.token is not set"
