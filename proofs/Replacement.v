(* Replacement under TAE1 (docs/spec.md 10.8): which keys of an epoch can reach a corrupt node.
   Keygen.v has fixed members. Here, different nodes may stand at one index, one after another or
   in rival certificates. No rule depends on which replacements a node has signed, so it may forget
   them. This is step 2 of the proof in docs/design/security.md, whose other steps are on paper. *)

Require Export Tae.Node.

(** * The model *)

(* The node at each index. A number stands for an identity key. *)
Definition roster := nat -> nat.

(* A key generation. The name stands for the other terms, and for the check values. *)
Record generation := Generation { name : nat; generators : roster }.

(* A certificate of version 1, or one of version 2 with the index of its newcomer. *)
Inductive certificate := Original (g : generation) | Replaced (g : generation) (m : roster) (index : nat).

Definition origin (c : certificate) : generation := match c with Original g | Replaced g _ _ => g end.
Definition members (c : certificate) : roster := match c with Original g => generators g | Replaced _ m _ => m end.

(* What an honest node or client does, with the function in protocol/keygen. *)
Inductive step :=
  | Sign (c : certificate)                        (* makeCertificate, certifyReplacement *)
  | Use (c : certificate)                         (* finish, Adopt, NewReplaced, NewRepaired; a client's request *)
  | Give (c : certificate) (asker key : nat).     (* SharedKeys *)

(* All steps of honest parties, the latest first. *)
Definition history := list (nat * step).

Inductive replacement_check :=
  | AllSign          (* a certificate needs the signatures of all its members *)
  | Distinct         (* no node has two indices *)
  | StayerHolds      (* all signers but the newcomer hold a certificate with the same origin *)
  | GiverHolds       (* give keys only under a certificate in use *)
  | AskerHolds.      (* give a key only to one of its holders by that certificate *)
Scheme Equality for replacement_check.

Section Model.
Variable on : replacement_check -> bool.
Variable ks : keyset.
Variable corrupt : nat -> bool.       (* by identity key; includes the nodes whose disks are lost *)

Definition holder (i key : nat) : Prop := In i (nodes ks) /\ In key (held_keys ks i).

(* When party p may take a step. Corrupt nodes take no steps, so only honest signatures are required. *)
Definition allowed (h : history) (p : nat) (s : step) : Prop :=
  match s with
  | Sign (Original _) => True
  | Sign (Replaced g m index) =>
      (on Distinct = true -> forall i j, In i (nodes ks) -> In j (nodes ks) -> m i = m j -> i = j) /\
      (on StayerHolds = true -> p = m index \/ exists base, In (p, Use base) h /\ origin base = g)
  | Use c =>
      on AllSign = true -> forall i, In i (nodes ks) -> corrupt (members c i) = false -> In (members c i, Sign c) h
  | Give c asker key =>
      (on GiverHolds = true -> In (p, Use c) h) /\
      (on AskerHolds = true -> exists i, holder i key /\ members c i = asker)
  end.

Fixpoint valid (h : history) : Prop :=
  match h with
  | [] => True
  | (p, s) :: earlier => valid earlier /\ corrupt p = false /\ allowed earlier p s
  end.

(* The certificates in use with this origin have corrupt members only at the exposed indices. *)
Definition confined (h : history) (g : generation) (exposed : list nat) : Prop :=
  forall p c i, In (p, Use c) h -> origin c = g -> In i (nodes ks) -> corrupt (members c i) = true -> In i exposed.

(* Honest nodes have generated the key among themselves, and have given it to honest nodes only. *)
Definition stays_hidden (h : history) (g : generation) (key : nat) : Prop :=
  (forall i, holder i key -> corrupt (generators g i) = false /\ In (generators g i, Sign (Original g)) h) /\
  (forall p c asker, In (p, Give c asker key) h -> origin c = g -> corrupt asker = false).

(* A key that no exposed index holds stays hidden in all such generations, whatever happens to the others. *)
Definition hidden_key_confinement (exposed : list nat) : Prop :=
  forall key, In key (all_keys ks) -> (forall i, In i exposed -> ~ In key (held_keys ks i)) ->
  forall h p c, valid h -> In (p, Use c) h -> confined h (origin c) exposed -> stays_hidden h (origin c) key.

(* With fewer than t exposed indices, there is such a key. The controls refute even this weaker statement. *)
Definition confinement (exposed : list nat) : Prop :=
  exists key, In key (all_keys ks) /\
  forall h p c, valid h -> In (p, Use c) h -> confined h (origin c) exposed -> stays_hidden h (origin c) key.

End Model.

(** * Statements *)

Definition every_check (_ : replacement_check) : bool := true.
Definition every_check_but (off c : replacement_check) : bool := negb (replacement_check_beq c off).

(* Each key has a holder that is not exposed. So a newcomer can get all its keys from honest nodes. *)
Definition keys_are_available (ks : keyset) (exposed : list nat) : Prop :=
  forall key, In key (all_keys ks) -> exists i, holder ks i key /\ ~ In i exposed.

(** * Examples at 2 of 4, in which nodes 1 to 4 have generated the keys *)

Definition two_of_four : keyset := Keyset TAE1 4 2 0.
Definition only (bad : list nat) (p : nat) : bool := member p bad.
Definition first : generation := Generation 1 (fun i => i).
Definition replace (index newcomer : nat) : certificate :=
  Replaced first (fun i => if i =? index then newcomer else i) index.

(* The hypotheses can be met: node 4 is corrupt, and node 5 takes its place and gets key 1. *)
Definition a_replacement_completes : Prop := exists h,
  valid every_check two_of_four (only [4]) h /\ confined two_of_four (only [4]) h first [4] /\
  In (1, Give (replace 4 5) 5 1) h.

(* A limit: if a corrupt newcomer gets another index than that of node 4, no key stays hidden. *)
Definition two_indices_leak_every_key : Prop := exists h,
  valid every_check two_of_four (only [4; 6]) h /\ In (1, Use (replace 2 6)) h /\
  forall key, In key (all_keys two_of_four) -> ~ stays_hidden two_of_four (only [4; 6]) h first key.
