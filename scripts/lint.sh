#!/usr/bin/env bash
# Lints every shell, Python and JavaScript file that is not listed in scripts/lint/exempt.txt.
#   scripts/lint.sh [FOLDER]      default: this repository
# Each linter counts as one test. A linter that cannot be installed is skipped with the reason; one that has no files is not installed.
# Last line: "N passed, N failed, N skipped". Exit 0 unless a linter failed.
set -uo pipefail

root=$(dirname "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")")
settings=$root/scripts/lint
tools=${MEMBERSHIP_LINT_TOOLS:-$root/.build/lint}
declare -A versions=([shellcheck]=0.11.0 [ruff]=0.16.9 [mypy]=2.3.0)    # eslint and tsc: lint/package-lock.json

if (($# > 1)) || ! cd "${1:-$root}"; then
    echo "usage: scripts/lint.sh [FOLDER]" >&2
    exit 64
fi

passed=0 failed=0 skipped=0
program='' reason=''    # results of the install_* functions

new_files() {
    find . -type d \( -name .git -o -name .build -o -name obj -o -name node_modules -o -name artifacts -o -name .venv -o -name __pycache__ \
        -o -name TestResults -o -path '*/bin/Release' -o -path '*/bin/Debug' \) -prune -o -type f -printf '%P\n' |
        grep -vxFf "$settings/exempt.txt" | LC_ALL=C sort
}

# Prints shell, python, javascript or nothing, by the extension or else by the shebang.
language_of() {
    local line=''
    case $1 in
        *.sh | *.bash) echo shell ;;
        *.py | *.pyi) echo python ;;
        *.js | *.mjs | *.cjs) echo javascript ;;
        *)
            LC_ALL=C IFS= read -r -n 200 line <"$1"
            if [[ $line =~ ^#!.*[/\ ](ba|da|k)?sh(\ |$) ]]; then
                echo shell
            elif [[ $line =~ ^#!.*[/\ ]python[0-9.]*(\ |$) ]]; then
                echo python
            elif [[ $line =~ ^#!.*[/\ ]node(js)?(\ |$) ]]; then
                echo javascript
            fi
            ;;
    esac
}

is_test() { [[ /$1 == */tests/* || /$1 == */test/* || ${1##*/} =~ ^test_|_test\.py$|\.test\.[cm]?js$ ]]; }

# Installs the pinned version from conda-forge; without micromamba, uses the program of this machine.
install_conda() {
    local prefix=$tools/$1-${versions[$1]}
    program=$prefix/bin/$1
    [[ -e $prefix/installed ]] && return 0
    reason="micromamba is not installed"
    if command -v micromamba >/dev/null; then
        mkdir -p "$tools" && rm -rf "$prefix"
        if micromamba create -y -q -r "$tools/mamba" -p "$prefix" -c conda-forge "$1=${versions[$1]}" >"$tools/$1.log" 2>&1; then
            touch "$prefix/installed"
            return 0
        fi
        reason="micromamba could not install version ${versions[$1]} (see $tools/$1.log)"
    fi
    if program=$(command -v "$1"); then
        echo "$1: using $program, because $reason"
        return 0
    fi
    reason+=", and $1 is not in PATH"
    return 1
}

# Debian's shellcheck needs only libraries that a base system has, so it runs unpacked.
install_shellcheck() {
    local prefix=$tools/shellcheck-debian
    install_conda shellcheck && return 0
    program=$prefix/usr/bin/shellcheck
    if [[ ! -x $program ]] && command -v apt-get >/dev/null; then
        mkdir -p "$prefix" && (cd "$prefix" && apt-get download -qq shellcheck && dpkg-deb -x shellcheck_*.deb .) >"$prefix.log" 2>&1
    fi
    "$program" --version >/dev/null 2>&1 && return 0
    reason+=", and Debian's package could not be unpacked"
    return 1
}

install_npm() {
    local prefix=$tools/npm
    program=$prefix/node_modules/.bin/$1
    reason="npm is not installed"
    command -v npm >/dev/null || return 1
    if ! cmp -s "$settings/package-lock.json" "$prefix/installed"; then
        reason="npm could not install it (see $tools/npm.log)"
        mkdir -p "$prefix" && cp "$settings/package.json" "$settings/package-lock.json" "$prefix/" &&
            npm ci --prefix "$prefix" --ignore-scripts --no-audit --no-fund >"$tools/npm.log" 2>&1 &&
            cp "$settings/package-lock.json" "$prefix/installed" || return 1
    fi
    reason="it does not start with Node.js $(node --version)"
    "$program" --version >/dev/null 2>&1 || return 1
    # Written beside the packages that it requires. The second entry makes eslint read scripts without an extension.
    cat >"$prefix/eslint.config.cjs" <<'END'
const globals = require("globals");
module.exports = [
  require("@eslint/js").configs.recommended,
  { files: ["**/*.{js,mjs,cjs}", "**/!(*.*)"], languageOptions: { globals: { ...globals.browser, ...globals.node } } },
];
END
}

run_shellcheck() { "$program" --external-sources --source-path=SCRIPTDIR -- "$@"; }

run_ruff() { "$program" check --quiet --no-cache --config "$settings/ruff.toml" -- "$@"; }

# One folder at a time: scripts in different folders may have the same module name. A module with a stub is checked alone, because
# it would hide the stub from the others. So is a script without an extension, which has no module name.
run_mypy() {
    local file group files code=0
    local -A groups=()
    for file; do
        group=$file
        [[ ! $file =~ \.pyi?$ || -e ${file}i ]] || group=$(dirname "$file")
        groups[$group]+=$file$'\n'
    done
    for group in "${groups[@]}"; do
        mapfile -t files <<<"${group%$'\n'}"
        MYPYPATH=$(dirname "${files[0]}") "$program" --config-file "$settings/mypy.ini" --cache-dir "$tools/mypy-cache" "${files[@]}" ||
            code=1
    done
    return "$code"
}

run_eslint() { "$program" --config "$tools/npm/eslint.config.cjs" --max-warnings 0 -- "$@"; }

# Each file counts as a module, because scripts would share one global scope. tsc reads only files with a known extension.
run_tsc() {
    local file files=()
    for file; do
        if [[ ! $file =~ \.[cm]?js$ ]]; then
            cp "$file" "$tools/npm/${file//\//-}.js"
            file=$tools/npm/${file//\//-}.js
        fi
        files+=("$file")
    done
    "$program" --allowJs --checkJs --noEmit --strict --skipLibCheck --target es2023 --module nodenext --moduleDetection force \
        --typeRoots "$tools/npm/node_modules/@types" --types node "${files[@]}"
}

install() {
    case $1 in
        shellcheck) install_shellcheck ;;
        ruff | mypy) install_conda "$1" ;;
        eslint | tsc) install_npm "$1" ;;
    esac
}

# lint LINTER FILE...
lint() {
    local linter=$1
    shift
    (($#)) || return 0
    if ! install "$linter"; then
        echo "skipped $linter: $reason"
        skipped=$((skipped + 1))
    elif "run_$linter" "$@"; then
        echo "passed $linter: $# files"
        passed=$((passed + 1))
    else
        echo "failed $linter: $# files"
        failed=$((failed + 1))
    fi
}

shell=() python=() typed_python=() javascript=() typed_javascript=()
while IFS= read -r file; do
    [[ $file =~ \.(cs|csproj|md|json|hex|txt|dll|gz|png)$ ]] && continue    # most of the tree; saves a process for each
    case $(language_of "$file") in
        shell) shell+=("$file") ;;
        python) python+=("$file") && { is_test "$file" || typed_python+=("$file"); } ;;
        javascript) javascript+=("$file") && { is_test "$file" || typed_javascript+=("$file"); } ;;
    esac
done < <(new_files)

lint shellcheck "${shell[@]}"
lint ruff "${python[@]}"
lint mypy "${typed_python[@]}"
lint eslint "${javascript[@]}"
lint tsc "${typed_javascript[@]}"

echo "$passed passed, $failed failed, $skipped skipped"
((failed == 0))
