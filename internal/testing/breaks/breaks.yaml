# The accepted breaks of programs that were written for the previous release. Each needs a gain for users,
# and an upgrade step in CHANGELOG.md. breaks.go explains the fields, and .ci/record-release empties the list.

- reason: The hidden flag --token-version accepted only its default, for the scripts of 0.17.0.
  scripts:
    - script: tokens.txt
      line: exec tae-client $OWNER rotate --token-only named --token-version 2 single.tae
      instead: exec tae-client $OWNER rotate --token-only named single.tae

- reason: Keyset.Rotate fails an object that fewer than 2t-1 nodes have confirmed. It kept a copy instead, which nobody checked, while a faulty node could spoil the object.

- reason: A stream uses several cores if one end is a file or a pipe, and otherwise takes turns. file_format decided that, so the default was slow, and the setting unsafe on one connection.

- reason: A rotated file keeps its age, since a cleanup deleted newer backups in its place. A mirror that compares with the time of its last copy needs --new-times.

- reason: The output of a failed producer, or an empty file, replaced the last good backup.
  scripts:
    - script: emptyinput.txt
      line: "exec tae-client encrypt -o dump.tae empty"
      instead: "exec tae-client encrypt --overwrite -o dump.tae empty"
    - script: emptyinput.txt
      line: "exec sh -c 'tae-client encrypt -o dump.tae </dev/null'"
      instead: "exec sh -c 'tae-client encrypt --overwrite -o dump.tae </dev/null'"
    - script: emptyinput.txt
      line: "exec sh -c 'true | tae-client encrypt -o new.tae'"
      instead: "exec sh -c 'rm -f new.tae; true | tae-client encrypt -o new.tae'"
    - script: emptyinput.txt
      line: "exec sh -c 'echo | tae-client encrypt -o dump.tae'"
      instead: "exec sh -c 'echo | tae-client encrypt -o dump.tae.new && mv dump.tae.new dump.tae'"

- reason: A tree kept outputs of another keyset, mode or associated data, and outputs that could not be restored together.
  scripts:
    - script: tree.txt
      line: exec tae-client encrypt --skip-existing --json --output-dir out in
      instead: exec tae-client encrypt --aad-file aad --mode sealed --skip-existing --json --output-dir out in

- reason: The prefix customer-1 of --aad-from-name opened objects of customer-12.

- reason: A URL in the place of a path named a local directory, so that objects and plaintext never reached their bucket.

- reason: keyset destroy closed an epoch after one of its objects was rotated, and with a writer that no report covered. It now needs clean reports that cover every writer.

- reason: A pass failed for months over objects that a lifecycle rule will delete. It now exits with 0, and keyset destroy skips their epoch.
