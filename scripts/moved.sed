# Where the files of the commit in exempt_files.sh have moved. Each rule sees the result of those above it.
s,^cli/bench\.cpp,cli/bench/bench.cpp,
s,^cli/bench_,cli/bench/,
