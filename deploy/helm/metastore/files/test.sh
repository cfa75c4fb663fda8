# The check of `helm test`: test.sh "URL..." CONNECTION_OPTION...
# It fails if a node cannot be reached, refuses the password, or reports a problem.
urls=$1
shift
failed=0
for url in $urls; do
  echo "$url"
  metaStore status --url="$url" "$@" || failed=1
done
exit $failed
