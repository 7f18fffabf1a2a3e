(* Key generation and repair under TAE1 (docs/spec.md 10.2, 10.6, 10.7), and their goals.
   README.md explains the notation, and says where the code has each check. *)

Require Export Tae.Node.

(** * The ceremony *)

(* What the members of an attempt agree to (10.1). The number also stands for the other terms and
   for the base, so two proposals with one attempt number are two attempts here. *)
Record attempt := Attempt { epoch : nat; attempt_number : nat }.

(* 32 bytes, written as the expression that was hashed: hashes never collide. *)
Inductive bytes :=
  | Chosen (name : nat)                       (* whatever the adversary makes up *)
  | Seed (a : attempt) (i : nat)
  | Contribution (seed : bytes) (key : option nat)
  | Commitment (a : attempt) (key sender : nat) (contribution : bytes)
  | Key (a : attempt) (key : nat) (contributions : list bytes)
  | KeyCheck (a : attempt) (key : nat) (k : bytes).

Definition by_key := nat -> bytes.            (* keys, or the check values of a certificate *)
Definition by_sender := nat -> by_key.        (* commitments, or contributions *)

(* What an honest member does in an attempt, with the function in protocol/keygen. *)
Inductive step :=
  | Store (commits : by_sender)               (* Step, with all n commits *)
  | Reveal (to : nat)                         (* Reveal *)
  | Check (commits parts : by_sender)         (* AddReveal, makeKeys *)
  | Certify (cert keys : by_key)              (* makeCertificate *)
  | Complete (cert keys : by_key)             (* finish, Adopt, Resume *)
  | Abandon                                   (* Abandon *)
  | Give (to : nat) (keys : by_key)           (* SharedKeys *)
  | Repair (cert keys : by_key).              (* NewRepaired *)

(* All steps of honest members, the latest first. Corrupt members take no steps: a condition
   on a signed message applies only if its sender is honest. *)
Definition history := list (nat * attempt * step).
Definition did (h : history) (i : nat) (a : attempt) (s : step) : Prop := In (i, a, s) h.

Inductive ceremony_check :=
  | HashSet              (* a contribution hashes its set D *)
  | RevealShared         (* reveal only contributions to keys that the receiver holds *)
  | GiveShared           (* give only keys that the asker holds *)
  | CheckRepair          (* repaired keys have the certificate's check values *)
  | AllSign              (* a certificate needs all n signatures *)
  | OneNumber            (* certify one attempt at a later epoch *)
  | AllAbandon           (* certify another attempt at the first epoch only after all abandoned *)
  | HolderStays          (* who holds the certificate never abandons *)
  | AbandonIsFinal       (* who abandoned the first epoch takes it only from an honest holder *)
  | CommitsFirst         (* reveal only after storing all commits *)
  | KeepCommits          (* never store other commits *)
  | OpenCommitment       (* a reveal opens its commitment *)
  | CompareTranscripts   (* all checks name the same commits *)
  | CompareChecks.       (* all holders of a key give the same check value *)

Scheme Equality for ceremony_check.
Definition all_checks (c : ceremony_check) : bool := true.
Definition all_but (off : list ceremony_check) (c : ceremony_check) : bool :=
  negb (existsb (ceremony_check_beq c) off).

Section Ceremony.
Variable on : ceremony_check -> bool.
Variable ks : keyset.
Variable corrupt : list nat.          (* includes the members that an eviction does without *)
Variable stolen : attempt -> bool.    (* the attempts of which the adversary has every seed *)

Definition honest_nodes : list nat := filter (honest ks corrupt) (nodes ks).
Definition holders_of (key : nat) : list nat := filter (fun j => member key (held_keys ks j)) (nodes ks).

Definition contribution (a : attempt) : by_sender :=
  fun i key => Contribution (Seed a i) (if on HashSet then Some key else None).
Definition commitments (a : attempt) (parts : by_sender) : by_sender :=
  fun i key => Commitment a key i (parts i key).
Definition keys_of (a : attempt) (parts : by_sender) : by_key :=
  fun key => Key a key (map (fun j => parts j key) (holders_of key)).
Definition matches (a : attempt) (i : nat) (cert keys : by_key) : Prop :=
  forall key, In key (held_keys ks i) -> cert key = KeyCheck a key (keys key).

Definition signed (h : history) (a : attempt) (cert : by_key) : Prop :=
  forall j, In j honest_nodes -> exists keys, did h j a (Certify cert keys).
Definition holds (h : history) (i : nat) (a : attempt) (cert keys : by_key) : Prop :=
  did h i a (Complete cert keys) \/ did h i a (Repair cert keys).

(* When member i may take a step. The adversary chooses the order of steps, and every value
   that no condition fixes. It may even use values that it does not know. *)
Definition allowed (h : history) (i : nat) (a : attempt) (s : step) : Prop :=
  match s with
  | Store commits =>
      (forall j key, In j honest_nodes -> commits j key = commitments a (contribution a) j key) /\
      (on KeepCommits = true -> forall other, did h i a (Store other) -> other = commits)
  | Reveal _ =>
      on CommitsFirst = true -> exists commits, did h i a (Store commits)
  | Check commits parts =>
      did h i a (Store commits) /\
      forall key, In key (held_keys ks i) -> forall j, In j (holders_of key) ->
        (In j honest_nodes -> parts j key = contribution a j key /\ (j = i \/ did h j a (Reveal i))) /\
        (on OpenCommitment = true -> commits j key = commitments a parts j key)
  | Certify cert keys =>
      (exists commits parts, did h i a (Check commits parts) /\ keys = keys_of a parts /\
         forall j, In j honest_nodes -> exists commits' parts', did h j a (Check commits' parts') /\
           (on CompareTranscripts = true -> commits' = commits) /\
           (on CompareChecks = true -> matches a j cert (keys_of a parts'))) /\
      matches a i cert keys /\
      (* The code applies these two rules earlier, when it joins. *)
      forall b cert' keys', did h i b (Certify cert' keys') -> epoch b = epoch a ->
        (b = a /\ cert' = cert) \/
        (on OneNumber = true -> epoch a = 1) /\
        (on AllAbandon = true -> epoch a = 1 -> forall j, In j honest_nodes -> did h j b Abandon)
  | Complete cert keys =>
      did h i a (Certify cert keys) /\ (on AllSign = true -> signed h a cert) /\
      (on AbandonIsFinal = true -> epoch a = 1 -> did h i a Abandon ->
         exists j cert' keys', holds h j a cert' keys')
  | Abandon =>
      (* The code's statement counts for every proposal with that number. Its sender has joined only
         one of them, so it may take this step in all others. *)
      on HolderStays = true -> forall cert keys, ~ holds h i a cert keys
  | Give _ keys =>
      exists cert, holds h i a cert keys
  | Repair cert keys =>
      (on AllSign = true -> signed h a cert) /\ (on CheckRepair = true -> matches a i cert keys) /\
      (* Each key comes from another of its holders. *)
      forall key, In key (held_keys ks i) -> exists j, In j (holders_of key) /\
        (In j corrupt \/ exists given, did h j a (Give i given) /\ keys key = given key)
  end.

Fixpoint valid (h : history) : Prop :=
  match h with
  | [] => True
  | (i, a, s) :: earlier => valid earlier /\ In i honest_nodes /\ allowed earlier i a s
  end.

(* What the adversary is shown, and what it can hash from that. *)
Inductive knows (h : history) : bytes -> Prop :=
  | knows_chosen name : knows h (Chosen name)
  | knows_seed a i : In i corrupt \/ stolen a = true -> knows h (Seed a i)
  | sees_commit a i key : knows h (commitments a (contribution a) i key)
  | sees_check i a commits parts key :
      did h i a (Check commits parts) -> knows h (KeyCheck a key (keys_of a parts key))
  | sees_reveal i a to key : did h i a (Reveal to) -> In to corrupt -> In key (held_keys ks i) ->
      (on RevealShared = true -> In key (held_keys ks to)) -> knows h (contribution a i key)
  | sees_gift i a to keys key : did h i a (Give to keys) -> In to corrupt -> In key (held_keys ks i) ->
      (on GiveShared = true -> In key (held_keys ks to)) -> knows h (keys key)
  | hashes_contribution seed key : knows h seed -> knows h (Contribution seed key)
  | hashes_commitment a key i c : knows h c -> knows h (Commitment a key i c)
  | hashes_key a key parts : (forall c, In c parts -> knows h c) -> knows h (Key a key parts)
  | hashes_check a key k : knows h k -> knows h (KeyCheck a key k).

(** * The goals *)

(* A key that no corrupt member holds. *)
Definition hidden (key : nat) : Prop := forall j, In j corrupt -> ~ In key (held_keys ks j).

(* AGREEMENT. In each epoch, honest members hold one attempt, one certificate, and one value of each key. *)
Definition agreement : Prop :=
  forall h i a cert keys j b cert' keys', valid h ->
  holds h i a cert keys -> holds h j b cert' keys' -> epoch a = epoch b ->
  a = b /\ cert = cert' /\
  forall key, In key (held_keys ks i) -> In key (held_keys ks j) -> keys key = keys' key.

(* SECRECY. A hidden key is a hash of this attempt's honest seeds alone, whatever the adversary
   sends. The adversary cannot compute it, even if all other attempts are stolen. *)
Definition key_secrecy : Prop :=
  forall h i a cert keys key, valid h -> holds h i a cert keys ->
  stolen a = false -> In key (held_keys ks i) -> hidden key ->
  keys key = keys_of a (contribution a) key /\ ~ knows h (keys key).

(* The same holds as soon as a member has computed the key, so also in an attempt that is aborted
   later. The reduction needs that, because it cannot know in advance which attempt completes. *)
Definition early_key_secrecy : Prop :=
  forall h i a commits parts key, valid h -> did h i a (Check commits parts) ->
  stolen a = false -> In key (held_keys ks i) -> hidden key ->
  keys_of a parts key = keys_of a (contribution a) key /\ ~ knows h (keys_of a parts key).

(* NO LAST MOVER. Once the adversary knows a member's contribution to a key, the attempt can give
   that member only one value of the key. The adversary can still abort. *)
Definition no_last_mover : Prop :=
  forall h i a key, valid h -> In i honest_nodes -> stolen a = false ->
  In key (held_keys ks i) -> knows h (contribution a i key) ->
  exists k, forall later cert keys, valid (later ++ h) -> holds (later ++ h) i a cert keys -> keys key = k.

End Ceremony.

Definition enforces (on : ceremony_check -> bool) (checks : list ceremony_check) : Prop :=
  forall c, In c checks -> on c = true.
