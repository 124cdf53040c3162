#!/bin/sh -e
# Deletes the batch $1, which the leader has stored. Prints "dropped" if segments were, and the name of the next batch:
# a directory of consecutive segments that never changes. Its name ends in the time of the last write to them.
# No backup creates the outbox of a standby, which needs one from the moment of its promotion.
if [ -n "$HISTORY_ID" ]; then mkdir -p outbox; fi
[ -d outbox ] || exit 0
cd outbox
exec 8>>lock
flock 8
rm -rf stored
if [ -d "$1" ]; then
  mv "$1" stored
  rm -rf stored
  # For postgres-status.sh.
  [ -e dropped ] || echo "${1##*-}" >archived-until || true
fi
if [ -e dropped ]; then echo dropped; fi
for batch in batch-*; do if [ -d "$batch" ]; then echo "$batch"; exit 0; fi; done
mkdir -p open
for file in open/*.gz; do if [ -e "$file" ]; then mv "$file" .; fi; done
first='' last=''
for file in *.gz; do
  [ -e "$file" ] || exit 0
  # The timeline, and the two halves of the position, as WalFile.SegmentOf joins them.
  number=$((0x`echo "$file" | sed -E 's/^...(.{13}).{6}(..).*/\1\2/'`))
  if [ -n "$last" ] && { [ "$number" != $((last + 1)) ] || [ "$number" = $((first + 64)) ]; }; then break; fi
  first=${first:-$number} last=$number time=`date -r "$file" +%s`
  mv "$file" open
done
mv open "batch-$first-$last-$time"
echo "batch-$first-$last-$time"
