# Moves a shard's backups between a pod and S3, in rclone's image:
#
#   s3.sh upload DIRECTORY BUCKET/PATH SHARD SECONDS UPLOAD_SCRIPT
#   s3.sh download DIRECTORY BUCKET/PATH SHARD
#
# The variables RCLONE_CONFIG_STORE_* describe the store.
directory=$2
remote=store:${3%/}/shard-$4
pod=$(uname -n)
ordinal=${pod##*-}

if [ -n "$ENCRYPTION_PASSWORD" ]; then
  RCLONE_CONFIG_ENCRYPTED_PASSWORD=$(printf '%s\n' "$ENCRYPTION_PASSWORD" | rclone obscure -) || exit
  export RCLONE_CONFIG_ENCRYPTED_PASSWORD RCLONE_CONFIG_ENCRYPTED_TYPE=crypt
  export RCLONE_CONFIG_ENCRYPTED_REMOTE="$remote"
  remote=encrypted:
fi

if [ "$1" = download ]; then
  # Member 1 restores the backup, and the others copy the data from it.
  [ "$ordinal" = 0 ] || exit 0
  rclone copy "$remote" "$directory" || exit
  [ -z "$(ls "$directory")" ] || exit 0
  echo "${3%/}/shard-$4 holds no backup; check s3.restorePath and s3.encryptionSecret" >&2
  exit 1
fi

# The other pods upload the same writes, so this one may stop at any moment. A failure must not end
# the container, because the pod would then leave the Service.
trap 'exit 0' TERM
state=
while :; do
  # The shell handles a signal at once only while it runs `wait`.
  sh -c "$6" upload.sh "$directory" "$remote" $((ordinal + 1)) &
  if wait $!; then
    [ "$state" = uploaded ] || echo "Uploaded to ${3%/}/shard-$4; repeating every $5 s."
    state=uploaded
  else
    echo "The upload to ${3%/}/shard-$4 has failed; trying again in $5 s." >&2
    state=failed
  fi
  sleep "$5" &
  wait $!
done
