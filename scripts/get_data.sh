#!/bin/sh
# Downloads a data set and checks it:
#   scripts/get_data.sh mnist|fashion_mnist|cifar10|cifar10_fifth|shakespeare|heart DIR
# cifar10_fifth is the part of CIFAR-10 that cifar10_fifth.txt lists; the experiment fedavg_vs_easgd uses it.
# Files that are already there and right are kept, and a broken download goes on where it stopped.
# GOSSAMER_DATA_URL names a mirror to fetch the files from instead (https://... or file:///...).
# Exit codes: 0 done, 2 bad usage, 3 a download failed, 4 a file is not what it should be.
set -eu

usage() {
  echo "usage: scripts/get_data.sh mnist|fashion_mnist|cifar10|cifar10_fifth|shakespeare|heart DIR" >&2
  exit 2
}

[ $# -eq 2 ] || usage
dataset=$1
folder=$2
use="--data.dataset ${dataset%_fifth} --data.path $folder"
credit=

# The files of a data set: name, kind of checksum, checksum. `content` is the SHA-256 of what a .gz file
# decompresses to, which is the same for every mirror; the others are of the file itself.
case $dataset in
  mnist)
    url=https://ossci-datasets.s3.amazonaws.com/mnist
    files="train-images-idx3-ubyte.gz content ba891046e6505d7aadcbbe25680a0738ad16aec93bde7f9b65e87a2fc25776db
train-labels-idx1-ubyte.gz content 65a50cbbf4e906d70832878ad85ccda5333a97f0f4c3dd2ef09a8a9eef7101c5
t10k-images-idx3-ubyte.gz content 0fa7898d509279e482958e8ce81c8e77db3f2f8254e26661ceb7762c4d494ce7
t10k-labels-idx1-ubyte.gz content ff7bcfd416de33731a308c3f266cc351222c34898ecbeaf847f06e48f7ec33f2"
    ;;
  fashion_mnist)
    url=http://fashion-mnist.s3-website.eu-central-1.amazonaws.com
    files="train-images-idx3-ubyte.gz md5 8d4fb7e6c68d591d4c3dfef9ec88bf0d
train-labels-idx1-ubyte.gz md5 25c81989df183df01b3e8a0aad5dffbe
t10k-images-idx3-ubyte.gz md5 bef4ecab320f06d8554ea6380940ec79
t10k-labels-idx1-ubyte.gz md5 bb300cfdad3c16e7a12a480ee83cd310"
    ;;
  cifar10 | cifar10_fifth)
    credit="CIFAR-10 is by Alex Krizhevsky, Vinod Nair and Geoffrey Hinton; students labelled it.
Cite: Krizhevsky, Learning multiple layers of features from tiny images, 2009."
    url=https://www.cs.toronto.edu/~kriz
    files="cifar-10-binary.tar.gz sha256 c4a38c50a1bc5f3a1c5537f2155ab9d68f9f25eb1ed8d9ddda3db29a59bca1dd"
    ;;
  shakespeare)
    url=https://raw.githubusercontent.com/karpathy/char-rnn/master/data/tinyshakespeare
    files="input.txt sha256 86c4e6aa9db7c042ec79f339dcb96d42b0075e16b8fc2e86bf0ca57e2dc565ed"
    ;;
  heart)
    credit="Heart Disease is from the UCI Machine Learning Repository (CC BY 4.0). Name those who collected it:
Andras Janosi, William Steinbrunn, Matthias Pfisterer and Robert Detrano."
    use="gossamer init $folder"
    url=https://archive.ics.uci.edu/ml/machine-learning-databases/heart-disease
    files="processed.cleveland.data sha256 a74b7efa387bc9d108d7d0115d831fe9b414b29ae7124f331b622b4efa0427c8
processed.hungarian.data sha256 d1ad108f785768cd3d7e82dc522e6f5a61eea93cccfb3a46ee8076f73fc3d796
processed.switzerland.data sha256 834a405ccf5b66ab4056bb77794adc8df0b7125186454c0a1d002d33c6c3b314
processed.va.data sha256 e7c93d8d0d2acdadfa4c5e8de768e2191e7f618b952e29623f1f0d5949ff6b8f"
    ;;
  *) usage ;;
esac
url=${GOSSAMER_DATA_URL:-$url}

download_more() {  # URL FILE
  if command -v curl > /dev/null; then
    curl --fail --progress-bar --location --connect-timeout 30 --speed-time 60 --continue-at - --output "$2" "$1"
  else
    wget --quiet --show-progress --tries=1 --timeout=60 --continue --output-document="$2" "$1"
  fi
}

# Gives up after three attempts in a row that have brought nothing.
download() {  # URL FILE
  touch "$2"
  idle=0 most=0
  while [ $idle -lt 3 ]; do
    download_more "$1" "$2" && return
    [ $? -ne 33 ] || : > "$2"  # curl: this host cannot send a file's rest
    size=$(wc -c < "$2")
    if [ "$size" -gt "$most" ]; then idle=0 most=$size; else idle=$((idle + 1)); fi
  done
  return 1
}

checksum() {  # KIND FILE
  case $1 in
    content) gzip -dc "$2" 2> /dev/null | sha256sum ;;
    sha256) sha256sum < "$2" ;;
    md5) md5sum < "$2" ;;
  esac | cut -d ' ' -f 1
}

fail() {  # CODE TEXT
  echo "get_data.sh: $2" >&2
  exit "$1"
}

is_there() {  # NAME KIND CHECKSUM
  [ -f "$folder/$1" ] && [ "$(checksum "$2" "$folder/$1")" = "$3" ]
}

# A call takes the unfinished file into its own folder, so that two calls never write to one file.
fetch() {  # NAME
  command -v curl > /dev/null || command -v wget > /dev/null ||
    fail 3 "needs curl or wget; install one with: apt-get install curl"
  echo "downloading $url/$1"
  unfinished=$1
  mv "$folder/.$1.part" "$work/$1" 2> /dev/null || true
  download "$url/$1" "$work/$1" ||
    fail 3 "$url/$1: cannot be downloaded; a new call goes on from here, and GOSSAMER_DATA_URL can name a mirror"
  unfinished=
}

clean_up() {
  [ -z "$unfinished" ] || [ ! -s "$work/$unfinished" ] || mv "$work/$unfinished" "$folder/.$unfinished.part"
  rm -rf "$work"
}

# Only the results are checked, so a mirror may have the pictures in any order. Perl comes with the packages of
# the build; Python does not.
pick_fifth() {
  perl -MDigest::SHA -e 1 2> /dev/null || fail 3 "needs Perl; install it with: apt-get install perl"
  fetch "$archive"
  tar -xzOf "$work/$archive" --wildcards '*.bin' | perl -MDigest::SHA=sha256_hex -e '
    my ($work, %records, $batch) = shift;
    binmode STDIN;
    $records{substr sha256_hex($_), 0, 12} = $_ while read STDIN, $_, 3073;
    for my $line (grep !/^#/, <<>>) {
      if ($line =~ /^(\w+\.bin) /) {
        open $batch, ">:raw", "$work/$1" or die "$work/$1: $!\n";
      } else {
        print $batch ($records{$_} // exit 1) for split " ", $line;
      }
    }' "$work" "$list" || fail 4 "$url/$archive: is damaged, or lacks pictures of the fifth"
}

archive=cifar-10-binary.tar.gz
if [ "$dataset" = cifar10_fifth ]; then
  # The program would read that subfolder instead, and whole batches must not be overwritten.
  if [ -d "$folder/cifar-10-batches-bin" ] ||
    [ -n "$(find -L "$folder" -maxdepth 1 -name '*_batch*.bin' -size +6146000c 2> /dev/null)" ]; then
    fail 2 "$folder has the whole CIFAR-10; move it away, or name OTHER/cifar10 and set GOSSAMER_DATA=OTHER"
  fi
  list=$(dirname "$(readlink -f "$0")")/cifar10_fifth.txt
  files=$(sed -n 's/\.bin /.bin sha256 /p' "$list")
fi

mkdir -p "$folder"
work=$(mktemp -d "$(realpath "$folder")/.part.XXXXXX")
unfinished=
trap clean_up EXIT
trap 'exit 130' HUP INT TERM

while read -r name kind sum; do
  if is_there "$name" "$kind" "$sum"; then
    echo "$folder/$name: already there"
    continue
  fi
  [ ! -e "$folder/$name" ] || echo "$folder/$name: has another checksum, so it is fetched again"
  if [ "$dataset" != cifar10_fifth ]; then
    fetch "$name"
  elif [ ! -f "$work/$name" ]; then
    pick_fifth
  fi
  got=$(checksum "$kind" "$work/$name")
  [ "$got" = "$sum" ] || fail 4 "$name from $url: checksum ($kind) is $got; expected $sum"
  mv "$work/$name" "$folder/$name"
  echo "$folder/$name: downloaded"
done << END
$files
END

if [ "$dataset" = cifar10 ]; then
  tar -xzf "$folder/$archive" -C "$folder"
  [ ! -f "$folder/test_batch.bin" ] || echo "$folder: runs now read the whole CIFAR-10, not the batches beside it"
fi
[ -z "$credit" ] || echo "$credit"
echo "use it with: $use"
