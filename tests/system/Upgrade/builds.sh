# shellcheck shell=bash
# Builds earlier releases from the history of this clone. Call it in the root of the repository.

# Prints the folder with the programs of a release. Returns 2 if the clone lacks the commit.
find_build() {
    local variable=MEMBERSHIP_BUILD_$1 clone=$PWD/.build/earlier/$1
    if [[ -n ${!variable:-} ]]; then
        realpath -e "${!variable}"
        return
    fi
    if [[ ! -e $clone/.build/current ]]; then
        git cat-file -e "$1^{commit}" 2>/dev/null || return 2
        rm -rf "$clone"
        git clone -q --shared --no-checkout . "$clone" && git -C "$clone" checkout -q "$1" &&
            (cd "$clone" && scripts/launch.sh --build-only >&2) || return 1
    fi
    echo "$clone/.build/current"
}
