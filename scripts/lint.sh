#!/usr/bin/env bash
# Runs clang-format, clang-tidy, shellcheck, flake8 and (tests left out) mypy over all files but those of
# scripts/exempt_files.sh. It also runs scripts/check_settings.py. It ends with 1 if a check finds something.
#
#   scripts/lint.sh [--all | --quick | --tidy] [PRESET=release]
#
# --all: with clang-tidy's slowest checks; --quick: without clang-tidy, which takes its flags from the build PRESET;
# --tidy: only clang-tidy.
set -uo pipefail
cd "$(dirname "$0")/.." || exit 1

all=() quick=true tidy=true
case ${1:-} in
  --all) all=(--all) && shift ;;
  --quick) tidy=false && shift ;;
  --tidy) quick=false && shift ;;
esac
preset=${1:-release}
if (($# > 1)) || [[ $preset == -* ]]; then
  echo "usage: scripts/lint.sh [--all | --quick | --tidy] [PRESET=release]" >&2
  exit 2
fi
fail() {
  echo "lint.sh: $*" >&2
  exit 1
}

# The system's linters, not those of a virtual environment, whose versions and packages give other findings.
PATH=/usr/bin:$PATH
for tool in clang-format clang-tidy-22 shellcheck flake8 mypy; do
  command -v "$tool" >/dev/null || fail "$tool was not found. Install it with: scripts/install_deps.sh --ci"
done
exempt=$(scripts/exempt_files.sh) || exit 1

mapfile -t files < <(LC_ALL=C comm -13 <(cut -f 1 <<<"$exempt" | LC_ALL=C sort) \
  <(git ls-files --cached --others --exclude-standard | LC_ALL=C sort))
cpp=() headers=() shell=() python=() typed=()
for file in "${files[@]}"; do
  [[ -f $file ]] || continue
  case $file in
    *.c | *.cpp) cpp+=("$file") ;;
    *.h | *.cu) headers+=("$file") ;;
    *.sh) shell+=("$file") ;;
    *.py)
      python+=("$file")
      [[ $file == tests/* ]] || typed+=("$file")
      ;;
    *) if head -n 1 "$file" | grep -aqE '^#!.*\b(ba)?sh\b'; then shell+=("$file"); fi ;;
  esac
done

status=0
if $quick; then
  ((${#cpp[@]} + ${#headers[@]} == 0)) || clang-format --dry-run -Werror "${cpp[@]}" "${headers[@]}" || status=1
  ((${#shell[@]} == 0)) || shellcheck --external-sources "${shell[@]}" || status=1
  ((${#python[@]} == 0)) || flake8 --max-line-length 120 "${python[@]}" || status=1
  ((${#typed[@]} == 0)) || mypy --ignore-missing-imports --no-error-summary "${typed[@]}" || status=1
  scripts/check_settings.py || status=1
fi
if $tidy && ((${#cpp[@]})); then
  [[ -f build/$preset/compile_commands.json ]] || cmake --preset "$preset" >/dev/null || exit 1
  scripts/tidy.py "${all[@]}" "build/$preset" "${cpp[@]}" "${headers[@]}" || status=1
fi
echo "lint.sh: ${#cpp[@]} C and C++ files, ${#headers[@]} headers, ${#shell[@]} shell scripts, ${#python[@]} Python files"
exit $status
