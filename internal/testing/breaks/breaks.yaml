# The accepted breaks of programs that were written for the previous release. Each needs a gain for users,
# and a step in the upgrade guide. breaks.go explains the fields, and .ci/record-release empties the list.

- reason: The hidden flag --token-version accepted only its default, for the scripts of 0.17.0.
  scripts:
    - script: tokens.txt
      line: exec tae-client $OWNER rotate --token-only named --token-version 2 single.tae
      instead: exec tae-client $OWNER rotate --token-only named single.tae

- reason: Keyset.Rotate fails an object that fewer than 2t-1 nodes have confirmed. It kept a copy instead, which nobody checked, while a faulty node could spoil the object.

- reason: A stream uses several cores if one end is a file or a pipe, and otherwise takes turns. file_format decided that, so the default was slow, and the setting unsafe on one connection. A Reader that has read ahead cannot continue after a failed io.Copy.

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

- reason: A tree kept outputs of another keyset, mode or associated data, outputs of a closed or destroyed epoch, and outputs that could not be restored together.
  scripts:
    - script: tree.txt
      line: exec tae-client encrypt --skip-existing --json --output-dir out in
      instead: exec tae-client encrypt --aad-file aad --mode sealed --skip-existing --json --output-dir out in

- reason: The prefix customer-1 of --aad-from-name opened objects of customer-12.

- reason: A URL in the place of a path named a local directory, so that objects and plaintext never reached their bucket.

- reason: keyset destroy closed an epoch after one of its objects was rotated, and with a writer that no report covered. It now needs clean reports that cover every writer, and an acknowledgement if the nodes may have forgotten one.
  scripts:
    - script: whole-object.txt
      line: "\ttae-node keyset destroy default --epoch 1 --yes --dir $node"
      instead: "tae-node keyset destroy default --epoch 1 --yes --ignore-stores --dir $node"
    - script: volume.txt
      line: "exec tae-node keyset destroy default --epoch 1 --yes --dir c/n1"
      instead: "exec tae-node keyset destroy default --epoch 1 --yes --ignore-stores --dir c/n1"
    - script: volume.txt
      line: "exec tae-node keyset destroy default --epoch 1 --yes --dir c/n2"
      instead: "exec tae-node keyset destroy default --epoch 1 --yes --ignore-stores --dir c/n2"
    - script: rotate.txt
      line: "exec tae-node keyset destroy default --epoch 1 --yes --dir c/n1"
      instead: "exec tae-node keyset destroy default --epoch 1 --yes --ignore-stores --dir c/n1"
    - script: ring.txt
      line: "exec tae-node keyset destroy archive --epoch 1 --yes --dir c/n1"
      instead: "exec tae-node keyset destroy archive --epoch 1 --yes --ignore-stores --dir c/n1"
    - script: rotate.txt
      line: "exec tae-node keyset destroy default --epoch 1 --yes --dir c/n2"
      instead: "exec tae-node keyset destroy default --epoch 1 --yes --ignore-stores --dir c/n2"
    - script: ring.txt
      line: "exec tae-node keyset destroy archive --epoch 1 --yes --dir c/n2"
      instead: "exec tae-node keyset destroy archive --epoch 1 --yes --ignore-stores --dir c/n2"
    - script: rotate.txt
      line: "exec tae-node keyset destroy default --epoch 1 --yes --dir c/n3"
      instead: "exec tae-node keyset destroy default --epoch 1 --yes --ignore-stores --dir c/n3"
    - script: ring.txt
      line: "exec tae-node keyset destroy archive --epoch 1 --yes --dir c/n3"
      instead: "exec tae-node keyset destroy archive --epoch 1 --yes --ignore-stores --dir c/n3"
    - script: schedule.txt
      line: "exec tae-node keyset destroy short --before 3 --yes --json --dir c/n1"
      instead: "exec tae-node keyset destroy short --before 3 --yes --json --ignore-stores --dir c/n1"
    - script: replace.txt
      line: "exec sh -c 'for n in n1 n2 n4; do tae-node keyset destroy orders --epoch 1 --yes --dir c/$n || exit 1; done'"
      instead: "exec sh -c 'for n in n1 n2 n4; do tae-node keyset destroy orders --epoch 1 --yes --ignore-stores --dir c/$n || exit 1; done'"
    - script: guide.txt
      line: "exec tae-node keyset destroy orders --epoch 1 --dir c/n1 --yes"
      instead: "exec sh -c 'echo \"{version: 1, keyset: orders, stores: [{name: files, path: 7.tae, writers: [dev]}]}\" >stores.yaml; tae-client rotate --stores stores.yaml'\nexec tae-node keyset destroy orders --epoch 1 --dir c/n1 --yes"
    - script: readme.txt
      line: "code 2 tae-node keyset destroy orders --epoch 1 --after 30d --dir n1"
      instead: "exec sh -c 'echo \"{version: 1, keyset: orders, stores: [{name: files, path: backups, writers: [app]}]}\" >stores.yaml; tae-client rotate --stores stores.yaml; for n in n1 n2 n3 n4; do tae-node keyset acknowledge orders --yes --dir $n; done'\ncode 2 tae-node keyset destroy orders --epoch 1 --after 30d --dir n1"
    - script: epochs.txt
      line: "stderr 'skipped epoch 1: objects were written.*none was rotated'"
      instead: "stderr 'skipped epoch 1: no pass has covered the objects of dev'"
    - script: evidence.txt
      line: "stderr 'no report covers these writers of keyset tenant-2: dev; a program that caches its key.*first follow docs/rotation.md#programs-that-keep-their-own-key'"
      instead: "stderr 'keyset tenant-2: epoch 1: no pass has covered the objects of dev.*docs/rotation.md#programs-that-keep-their-own-key'"
    - script: destroypattern.txt
      line: "stderr 'tenant-on: skipped epoch 1: store \"files\" of dev last had objects'"
      instead: "stderr 'tenant-on: skipped epoch 1: store \"files\" of dev may have objects'"
    - script: destroypattern.txt
      line: "stderr 'skipped epoch 1: store \"files\" of dev last had objects'"
      instead: "stderr 'skipped epoch 1: store \"files\" of dev may have objects'"
    - script: destroypattern.txt
      line: "stderr 'warning: store \"files\" of dev last had objects in epoch 1'"
      instead: "stderr 'warning: store \"files\" of dev may have objects in epoch 1'"

- reason: A pass failed for months over objects that a lifecycle rule will delete. It now exits with 0, and keyset destroy skips their epoch.

- reason: After --no-vacuum and another tool's VACUUM, column check passed while the files could hold the plaintext. It now needs --drop-plaintext again.

- reason: In Django, save() writes every encrypted field, as it does plain ones. Skipping unchanged values kept a revoked token, and could mark an unconfirmed address as verified.

- reason: The encrypted fields of a Django model must name one keyset. Only that of the first was used.

- reason: On three nodes, keyset create chose tae1, which cannot write during a reboot, and under tae3 it left the bodies of files under their first key.
  help:
    - tae-node keyset create --modes strings (default [sealed,layered])
    - tae-node keyset create --suite string (default "tae1")
  scripts:
    - script: readme.txt
      line: "exec tae-node keyset create orders --suite tae3 --threshold 2 --members n1,n2,n3 --dir n1 &create&"
      instead: "exec tae-node keyset create orders --suite tae3 --modes sealed --threshold 2 --members n1,n2,n3 --dir n1 &create&"
    - script: reshare.txt
      line: "exec tae-node keyset create orders --suite tae3 --threshold 2 --members n1,n2,n3 --no-wait --dir c/n1"
      instead: "exec tae-node keyset create orders --suite tae3 --modes sealed --threshold 2 --members n1,n2,n3 --no-wait --dir c/n1"
    - script: tae3.txt
      line: "exec tae-node keyset create verified --suite tae3 --threshold 2 --dir c/n1"
      instead: "exec tae-node keyset create verified --suite tae3 --modes sealed --threshold 2 --dir c/n1"
    - script: rotate.txt
      line: "exec tae-node keyset create verified --suite tae3 --threshold 2 --dir c/n1"
      instead: "exec tae-node keyset create verified --suite tae3 --modes sealed --threshold 2 --dir c/n1"
    - script: rotatecheck.txt
      line: "exec tae-node keyset create verified --suite tae3 --threshold 2 --dir c/n1"
      instead: "exec tae-node keyset create verified --suite tae3 --modes sealed --threshold 2 --dir c/n1"
    - script: ensure.txt
      line: "code 2 tae-node keyset create orders --threshold 2 --ensure --dir n2"
      instead: "code 2 tae-node keyset create orders --threshold 2 --suite tae1 --ensure --dir n2"

- reason: A reshare to a higher threshold no longer fails until min_threshold is raised, which could not happen before it.
  scripts:
    - script: resized.txt
      line: "code 2 tae-node keyset reshare tenant-1 --members n1,n2,n3 --threshold 3 --no-wait --dir c/n1"
      instead: ""
    - script: resized.txt
      line: "stderr 'first run `tae-node cluster set-min-threshold 3`'"
      instead: ""

- reason: dot refuses a column of IDs, and under --scale a first row that may have a decimal comma. It gave wrong products for both. Below a header of one cell, compute no longer splits a row at its commas.

- reason: The JSON field changed_since of an exposure is gone. It told which member could propose a new epoch, and every member now can.
