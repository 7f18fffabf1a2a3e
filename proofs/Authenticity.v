(* The game for authenticity. *)

Require Export Tae.Node.

(* What counts as one object: a mode, and the (j, R, w) of 6.2. The commitment w fixes secret,
   body and associated data. Headers are not counted, because rotation multiplies them. *)
Record object := Object { object_mode : mode; author : nat; object_openings : list nat; object_commitment : nat }.

(* At least t different nodes. *)
Definition is_quorum (ks : keyset) (quorum : list nat) : Prop :=
  NoDup quorum /\ incl quorum (nodes ks) /\ threshold ks <= length quorum.

Section Game.
Variable enforced : rules.
Variable ks : keyset.
Variable corrupt : list nat.
Variable stolen : nat -> bool.     (* the epochs of which the adversary has all keys *)

(* A history is the list of all calls that anybody made, the latest first. The theorems hold
   for every history, so they cover every adaptive strategy. *)

Definition shown_tag (c : call) (key : nat) : option tag :=
  match call_request c with
  | Encrypt _ _ _ _ _ => None
  | Decrypt _ _ _ tags | Rotate _ _ _ tags => tags key
  end.

(* A tag under a key can be obtained in three ways. In TAE3, one honest node's partial
   signature is taken to give the whole signature, as it does with t-1 corrupt nodes. *)
Definition obtainable (history : list call) (key : nat) (t : tag) : Prop :=
  stolen (tag_epoch t) = true \/
  (keyset_suite ks = TAE1 /\ exists i, In i corrupt /\ In key (held_keys ks i)) \/
  (exists c terms, In c history /\ honest ks corrupt (node c) = true /\
     In key (tag_keys ks (node c)) /\ serve enforced ks c = Served terms (Some t)).

(* Tags are ideal: each one that a node is given to verify was obtainable before that call. *)
Fixpoint no_tag_forged (history : list call) : Prop :=
  match history with
  | [] => True
  | c :: earlier =>
      no_tag_forged earlier /\
      forall key t, In key (tag_keys ks (node c)) -> shown_tag c key = Some t -> obtainable earlier key t
  end.

(* Node i served the object's author an encryption of it. *)
Definition encrypted_at (history : list call) (o : object) (i : nat) : Prop :=
  exists c epoch secret,
    In c history /\ node c = i /\ caller c = author o /\
    call_request c = Encrypt (object_mode o) epoch (object_openings o) secret (object_commitment o) /\
    serve enforced ks c <> Refused.

(* Node i served a decryption for this mode, epoch and identity. *)
Definition decrypted_at (history : list call) (m : mode) (epoch : nat) (x : identity) (i : nat) : Prop :=
  exists c tags,
    In c history /\ node c = i /\ call_request c = Decrypt m epoch x tags /\
    serve enforced ks c <> Refused.

(* Node i served a rotation of this identity out of this epoch. *)
Definition rotated_at (history : list call) (m : mode) (epoch : nat) (x : identity) (i : nat) : Prop :=
  exists c new_epoch item tags,
    In c history /\ node c = i /\ call_request c = Rotate epoch new_epoch item tags /\
    item_mode item = m /\ old_identity enforced item = x /\
    serve enforced ks c <> Refused.

(* A reader takes a header with identity x for one of the object's. *)
Definition is_version (o : object) (x : identity) : Prop :=
  reader_accepts enforced (object_mode o)
    (fresh_identity enforced (author o) (object_openings o) (object_commitment o)) x.

(* A reader can accept the object under a header with identity x, in an epoch that is not stolen:
   the honest members of a quorum served it. Corrupt members may respond in any way. *)
Definition opens (history : list call) (o : object) (x : identity) : Prop :=
  exists epoch quorum,
    is_version o x /\ stolen epoch = false /\ is_quorum ks quorum /\
    forall i, In i quorum -> honest ks corrupt i = true -> decrypted_at history (object_mode o) epoch x i.

(* The epochs and identities from which x claims to have been rotated. A forger can claim any. *)
Fixpoint ancestors (x : identity) : list (nat * identity) :=
  match x with
  | Moved _ epoch parent | Relayered epoch parent _ => (epoch, parent) :: ancestors parent
  | _ => []
  end.

(* An honest node really rotated this object out of a stolen epoch, on its way to identity x. *)
Definition left_stolen_epoch (history : list call) (o : object) (x : identity) : Prop :=
  exists epoch ancestor i,
    In (epoch, ancestor) (ancestors x) /\ is_version o ancestor /\ stolen epoch = true /\
    honest ks corrupt i = true /\ rotated_at history (object_mode o) epoch ancestor i.

(* AUTHENTICITY. Whatever opens was encrypted at an honest node, by its author, or an honest node
   rotated it out of a stolen epoch. *)
Definition authenticity (m : mode) : Prop :=
  forall history o x, object_mode o = m -> no_tag_forged history -> opens history o x ->
  (exists i, honest ks corrupt i = true /\ encrypted_at history o i) \/ left_stolen_epoch history o x.

(* No honest node serves a rotation out of a stolen epoch, as when they have all destroyed it. *)
Definition stolen_epochs_refused (calls : list call) : Prop :=
  forall m epoch x i, stolen epoch = true -> honest ks corrupt i = true -> ~ rotated_at calls m epoch x i.

End Game.
