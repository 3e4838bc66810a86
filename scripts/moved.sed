# Where the files of the commit in exempt_files.sh have moved. Each rule sees the result of those above it.
