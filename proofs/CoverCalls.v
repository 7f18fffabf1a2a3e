(* Calls with the responses of Covers.v. `make proofs` compares what this file prints with
   testdata/covercalls.txt, which covers_test.go sends to the real servers. Each call is a valid
   one, or differs from one in its epochs or in a single other field. *)

Require Import Tae.Covers.

(* The same tag under every key, except that one key's may be junk. An encryption has no tags. *)
Inductive tags_sent := NoTags | Tags (t : ring_tag) (junk : option nat).

Inductive row :=
  Row (ks : keyset) (node active_epoch caller : nat) (may_decrypt : bool) (m : ring_mode) (seeds : bool) (tags : tags_sent) (r : ring_request) (answer : ring_response).

Definition shown (tags : tags_sent) (key : nat) : option ring_tag :=
  match tags with
  | NoTags => None
  | Tags t (Some junk) => if key =? junk then None else Some t
  | Tags t None => Some t
  end.

Notation "'each' x 'of' l , rows" := (flat_map (fun x => rows) l) (at level 61, x pattern, right associativity).

Section Node.
Variables (ks : keyset) (i : nat) (m : ring_mode) (seeds : bool).

(* Epoch 4 is active. With two layers it begins an era, which does not stop these modes. *)
Definition ask client allowed tags r :=
  [Row ks i 4 client allowed m seeds tags r (ring_serve ks (RingCall i 4 client allowed m seeds (shown tags) r))].

Let openings := seq 11 (node_count ks).
Let first := Fresh 7 openings 9.
Let fresh := CoverFresh first 30.
Let moved := Cover first 1 fresh 31.
Let right epoch x := Tags (RingTag m (epoch, x)) None.

Definition encryptions :=
  let encrypt epoch list secret := ask 7 false NoTags (RingEncrypt epoch list secret 9 30) in
  ask 8 false NoTags (RingEncrypt 4 (seq 21 (node_count ks)) (20 + i) 4 32) ++
  (each epoch of [0; 3; 4; 5], encrypt epoch openings (10 + i)) ++
  (each secret of remove Nat.eq_dec (10 + i) (0 :: openings), encrypt 4 openings secret) ++
  (each others of [removelast openings; openings ++ [19]], encrypt 4 others (10 + i)).

Definition wrong_tags :=
  [Tags (RingTag (match m with Lattice => Recrypt | Recrypt => Lattice end) (3, moved)) None;
   right 2 moved; right 4 moved; right 3 fresh] ++
  map (fun key => Tags (RingTag m (3, moved)) (Some key)) (all_keys ks).

(* In both, request takes an epoch, a cover and an opening. *)
Definition vary_tags allowed request :=
  (each epoch of [0; 1; 4; 5], ask 8 allowed (right epoch fresh) (request epoch fresh fresh)) ++
  ask 8 allowed (right 3 (Raw 5)) (request 3 (Raw 5) fresh) ++
  (each tags of wrong_tags, ask 8 allowed tags (request 3 moved moved)).

Definition vary_opening allowed request :=
  (each x of [moved; Cover first 2 moved 32; Cover (Bytes 5) 1 (Raw 6) 31; Cover first 0 fresh 31; Cover first 3 fresh 31],
     ask 8 allowed (right 3 x) (request 3 x x)) ++
  (each opening of [fresh; Cover (Bytes 5) 1 fresh 31; Cover first 2 fresh 31; Cover first 1 (Raw 6) 31; Cover first 1 fresh 32],
     ask 8 allowed (right 3 moved) (request 3 moved opening)).

Definition everything :=
  let rotate epoch x opening := RingRotate epoch 4 x opening 40 in
  encryptions ++
  vary_tags false (fun epoch x _ => RingOpen epoch x) ++
  vary_tags true RingDecrypt ++ vary_opening true RingDecrypt ++
  ask 8 false (right 3 moved) (RingDecrypt 3 moved moved) ++
  vary_tags false rotate ++ vary_opening false rotate ++
  (each new_epoch of [1; 2; 3; 5], ask 8 false (right 2 moved) (RingRotate 2 new_epoch moved moved 40)).
End Node.

Unset Printing Records.
Set Printing Depth 1000000.
Set Printing Width 1000000.
Compute each m of [Lattice; Recrypt], each seeds of [false; true],
  everything (Keyset TAE1 4 2 2) 1 m seeds ++ everything (Keyset TAE1 4 3 2) 3 m seeds.
