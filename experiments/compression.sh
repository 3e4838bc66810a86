#!/usr/bin/env bash
# Runs compression.experiment (see run.sh).
#   experiments/compression.sh [OUT_DIR] [FLAG...]      a table per sweep; mlp.svg and lenet.svg
#   MODELS="mlp lenet" EPOCHS=5 SEEDS="1 2 3" (consecutive) NAMES="none one_bit ring-qsgd gossip-int8 ..."
read -ra seeds <<<"${SEEDS:-}"
declare -A methods
for name in ${NAMES:-}; do
  sweep=server
  [[ $name != ring-* && $name != gossip-* ]] || sweep=${name%%-*} name=${name#*-}
  case $sweep:$name in
    server:none | server:momentum | server:one_bit* | server:terngrad | server:qsgd | server:dgc) sweep=papers ;;
    server:*) sweep=others ;;
    gossip:powersgd) name=powersgd-slow ;;
  esac
  name=${name/-0.5/-half} name=${name/-0.25/-quarter} name=${name/-0.125/-eighth}
  methods[$sweep]+=$name,
done
flags=()
for sweep in "${!methods[@]}"; do flags+=(--set "${sweep}_methods=${methods[$sweep]%,}"); done
[[ -z ${NAMES:-} ]] || flags+=(--only "$(IFS=, && echo "${!methods[*]}")")
((${#seeds[@]} == 0)) || flags+=(--seeds "${#seeds[@]}" --set "run.seed=${seeds[0]}")
exec "$(dirname "$0")/run.sh" compression "$@" "${flags[@]}" --set "${MODELS:+nets=$MODELS} ${EPOCHS:+epochs=$EPOCHS}"
