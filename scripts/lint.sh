#!/usr/bin/env bash
# Runs clang-format, clang-tidy, shellcheck, flake8 and (tests left out) mypy over the files that the commit below does
# not have; its own are exempt. It ends with 1 if one of them finds something.
#
#   scripts/lint.sh [PRESET=release]     the build that clang-tidy takes its flags from
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1

before=1699ff9969e11fdd85d5d46015f56d08e93064c2
preset=${1:-release}
if (($# > 1)) || [[ $preset == -* ]]; then
  echo "usage: scripts/lint.sh [PRESET=release]" >&2
  exit 2
fi
fail() {
  echo "lint.sh: $*" >&2
  exit 1
}

for tool in clang-format clang-tidy shellcheck flake8 mypy; do
  command -v "$tool" >/dev/null || fail "$tool was not found. Install it with: scripts/install_deps.sh --tests"
done
git cat-file -e "$before^{tree}" 2>/dev/null || git fetch --quiet --depth=1 origin "$before" 2>/dev/null ||
  fail "commit $before, whose files are exempt, is not in this clone. Fetch it with: git fetch --unshallow"

mapfile -t files < <(comm -13 <(git ls-tree -r --name-only "$before" | LC_ALL=C sort) \
  <(git ls-files --cached --others --exclude-standard | LC_ALL=C sort))
cpp=() headers=() shell=() python=() typed=()
for file in "${files[@]}"; do
  [[ -f $file ]] || continue
  case $file in
    *.cpp) cpp+=("$file") ;;
    *.h | *.cu) headers+=("$file") ;;
    *.sh) shell+=("$file") ;;
    *.py)
      python+=("$file")
      [[ $file == tests/* ]] || typed+=("$file")
      ;;
    *) if head -n 1 "$file" | grep -aqE '^#!.*\b(ba)?sh\b'; then shell+=("$file"); fi ;;
  esac
done

# verdict FILE [FLAG...]: the path that exists once clang-tidy found no fault in FILE. It is a hash of all that decides:
# the tool, the checks, the flags, and every file that is read, with the names of the new ones among them.
verdict() {
  local sources
  sources=$(clang++ "${@:2}" -M "$1") || return
  sources=${sources//[\\]/}
  sources=$(tr -s ' ' '\n' <<<"${sources#*:}" | sed "s|^$PWD/||; /^$/d" | LC_ALL=C sort -u)
  {
    clang-tidy --version
    echo "${*//$PWD/}"
    grep -xFf <(printf '%s\n' "${cpp[@]}" "${headers[@]}") <<<"$sources"
    xargs cat .clang-tidy <<<"$sources"
  } | sha256sum | sed "s|^|$seen/|; s| .*||"
}

# tidy FILE: with the flags of the group that it is compiled in. Only faults in new files are shown.
tidy() {
  local file=$1 unit command said status clean flags=()
  unit=$(grep -rlxF --include='*_[0-9]*.cpp' "#include \"$file\"" "build/$preset" | head -n 1)
  command=$(grep -B 1 -F "\"file\": \"$PWD/${unit:-$file}\"" "build/$preset/compile_commands.json" | head -n 1)
  if [[ $file == examples/* ]]; then  # another project's, which sees the headers of the library
    command="-std=c++20 -Ibuild/$preset/include "
  elif [[ $file == tests/fuzz/* ]]; then  # compiled by the preset fuzz alone
    command="-std=c++20 -I$PWD "
  elif [[ -z $command ]]; then
    echo "$file: no target of the preset $preset compiles it"
    return 1
  fi
  read -ra flags < <(grep -oE -- '(-D|-I|-isystem |-std=)[^ ]+' <<<"$command" | sed 's/\\\\\\"/"/g; s/\\"/"/g' | tr '\n' ' ')
  # Clang 14 cannot read this header of libtorch 1.13 after ATen/core/Tensor.h.
  ! grep -q '^#include <torch/' "$file" || flags+=(-include ATen/core/ivalue.h)
  clean=$(verdict "$file" "${flags[@]}")
  [[ -z $clean || ! -e $clean ]] || return 0
  said=$(clang-tidy --quiet --warnings-as-errors='*' --line-filter="$new" "$file" -- "${flags[@]}" 2>&1)
  status=$?
  if ((status != 0)); then
    printf '%s\n' "$said"
  elif [[ -n $clean ]]; then
    touch "$clean"
  fi
  return $status
}

status=0
if ((${#cpp[@]} + ${#headers[@]})); then
  clang-format --dry-run -Werror "${cpp[@]}" "${headers[@]}" || status=1
fi
if ((${#cpp[@]})); then
  [[ -f build/$preset/compile_commands.json ]] || cmake --preset "$preset" >/dev/null || exit 1
  new=$(printf ',{"name":"%s"}' "${cpp[@]}" "${headers[@]}")
  new="[${new:1}]"
  seen=${XDG_CACHE_HOME:-$HOME/.cache}/gossamer-lint
  mkdir -p "$seen" || exit 1
  find "$seen" -mtime +60 -delete
  running=0
  for file in "${cpp[@]}"; do
    if ((running == $(nproc))); then
      wait -n || status=1
      ((running--))
    fi
    tidy "$file" &
    ((++running))
  done
  while ((running-- > 0)); do wait -n || status=1; done
fi
((${#shell[@]} == 0)) || shellcheck --external-sources "${shell[@]}" || status=1
((${#python[@]} == 0)) || flake8 --max-line-length 120 "${python[@]}" || status=1
((${#typed[@]} == 0)) || mypy --ignore-missing-imports --no-error-summary "${typed[@]}" || status=1
echo "lint.sh: ${#cpp[@]} C++ files, ${#headers[@]} headers, ${#shell[@]} shell scripts, ${#python[@]} Python files"
exit $status
