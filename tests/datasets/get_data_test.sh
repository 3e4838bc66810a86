#!/bin/sh
# get_data_test.sh refusals|real|heart|fifth REPOSITORY: scripts/get_data.sh against file:// mirrors. All but the
# first need real data, and end with 77 (skipped) if it is missing.
set -u
case_name=$1
repository=$2
script=$repository/scripts/get_data.sh
data=${GOSSAMER_DATA:-$repository/../shared/data}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
command -v curl > /dev/null || { echo "skipped: file:// needs curl"; exit 77; }

fail() {
  echo "FAILED: $1" >&2
  exit 1
}
expect() {  # CODE WHAT COMMAND...
  code=$1
  what=$2
  shift 2
  "$@" > "$work/out" 2>&1
  got=$?
  [ "$got" -eq "$code" ] || { cat "$work/out" >&2; fail "$what: exit $got, expected $code"; }
}

if [ "$case_name" = refusals ]; then
  expect 2 "no arguments" "$script"
  expect 2 "unknown data set" "$script" imagenet "$work/x"
  [ ! -e "$work/x" ] || fail "an unknown data set made a folder"

  mkdir "$work/empty"
  GOSSAMER_DATA_URL=file://$work/empty expect 3 "missing file" "$script" mnist "$work/a"
  grep -q "train-images-idx3-ubyte.gz: cannot be downloaded" "$work/out" || fail "missing file is not named"

  mkdir "$work/broken" "$work/rest"
  echo "the first half" > "$work/broken/.input.txt.part"
  GOSSAMER_DATA_URL=file://$work/empty expect 3 "a broken download" "$script" shakespeare "$work/broken"
  printf 'OTHER BYTES ..\nthe rest\n' > "$work/rest/input.txt"
  GOSSAMER_DATA_URL=file://$work/rest expect 4 "its rest" "$script" shakespeare "$work/broken"
  grep -q "is $(printf 'the first half\nthe rest\n' | sha256sum | cut -d ' ' -f 1);" "$work/out" ||
    fail "a broken download has begun anew"

  mkdir "$work/bad"
  for file in train-images-idx3-ubyte train-labels-idx1-ubyte t10k-images-idx3-ubyte t10k-labels-idx1-ubyte; do
    echo rubbish | gzip > "$work/bad/$file.gz"
  done
  echo rubbish > "$work/bad/input.txt"
  echo rubbish > "$work/bad/cifar-10-binary.tar.gz"
  echo rubbish > "$work/bad/processed.cleveland.data"
  for dataset in mnist fashion_mnist cifar10 shakespeare heart; do
    GOSSAMER_DATA_URL=file://$work/bad expect 4 "$dataset with a wrong file" "$script" "$dataset" "$work/$dataset"
    grep -q "checksum .* expected" "$work/out" || fail "$dataset: the checksum is not named"
    [ -z "$(ls -A "$work/$dataset")" ] || fail "$dataset: a wrong file was left behind"
  done

  export GOSSAMER_DATA_URL="file://$work/bad"
  expect 4 "a fifth of no archive" "$script" cifar10_fifth "$work/fifth"
  head -c 6146 /dev/zero > "$work/test_batch.bin"
  tar -czf "$work/bad/cifar-10-binary.tar.gz" -C "$work" test_batch.bin
  expect 4 "a fifth of other pictures" "$script" cifar10_fifth "$work/fifth"
  grep -q "lacks pictures" "$work/out" || fail "missing pictures are not named"
  [ -z "$(ls -A "$work/fifth")" ] || fail "cifar10_fifth: a file was left behind"
  mkdir -p "$work/whole/cifar-10-batches-bin"
  expect 2 "a fifth beside the whole" "$script" cifar10_fifth "$work/whole"
  truncate -s 30730000 "$work/fifth/data_batch_1.bin"
  expect 2 "a fifth over the whole" "$script" cifar10_fifth "$work/fifth"
  exit 0
fi

needs() {  # FILE...
  for file; do
    [ -f "$data/$file" ] || { echo "skipped: no $file in $data (GOSSAMER_DATA names another folder)"; exit 77; }
  done
}

if [ "$case_name" = fifth ]; then
  needs cifar10/test_batch.bin
  mkdir "$work/cifar-10-batches-bin"
  python3 - "$data/cifar10" "$work/cifar-10-batches-bin" << 'END' || fail "the mirror was not made"
import pathlib, random, sys
batches = sorted(pathlib.Path(sys.argv[1]).glob("*.bin"))
fifth = b"".join(batch.read_bytes() for batch in batches)
records = [fifth[at:at + 3073] for at in range(0, len(fifth), 3073)]
# The others: the same pictures with another label, with another last pixel, and twice.
for record in records[::12]:
    records += [bytes([record[0] ^ 1]) + record[1:], record[:-1] + bytes([record[-1] ^ 1]), record]
random.Random(1).shuffle(records)
for i, batch in enumerate(batches):
    pathlib.Path(sys.argv[2], batch.name).write_bytes(b"".join(records[i::6]))
END
  echo airplane > "$work/cifar-10-batches-bin/batches.meta.txt"
  tar -c --sort=name -C "$work" cifar-10-batches-bin | gzip -1 > "$work/cifar-10-binary.tar.gz"
  GOSSAMER_DATA_URL=file://$work expect 0 "the fifth" "$script" cifar10_fifth "$work/my fifth"
  diff -r -x README.md "$data/cifar10" "$work/my fifth" || fail "the fifth differs"
  GOSSAMER_DATA_URL=file://$work/nowhere expect 0 "the fifth again" "$script" cifar10_fifth "$work/my fifth"
  exit 0
fi

if [ "$case_name" = heart ]; then
  needs heart/processed.va.data
  datasets=heart
else
  needs mnist/train-images-idx3-ubyte.gz shakespeare/input.txt
  datasets="mnist shakespeare"
fi
for dataset in $datasets; do
  mirror=file://$(cd "$data/$dataset" && pwd)
  GOSSAMER_DATA_URL=$mirror expect 0 "$dataset" "$script" "$dataset" "$work/$dataset"
  for file in "$work/$dataset"/*; do
    cmp -s "$file" "$data/$dataset/$(basename "$file")" || fail "$file differs"
  done
  # Nothing is fetched a second time; a damaged file is.
  GOSSAMER_DATA_URL=file://$work/nowhere expect 0 "$dataset again" "$script" "$dataset" "$work/$dataset"
  for file in "$work/$dataset"/*; do
    echo damage > "$file"
    break
  done
  GOSSAMER_DATA_URL=$mirror expect 0 "$dataset after damage" "$script" "$dataset" "$work/$dataset"
  cmp -s "$file" "$data/$dataset/$(basename "$file")" || fail "$file was not repaired"
done
