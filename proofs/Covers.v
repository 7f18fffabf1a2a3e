(* The modes lattice and recrypt, which exist under TAE1 (docs/spec.md 6.6, 8.11): what an honest
   node does with one item of a request, and the games for the body key and for authenticity. *)

Require Export Tae.Values Tae.Authenticity.

(** * Covers *)

Inductive ring_mode := Lattice | Recrypt.

(* The identity in a header, written as its opening. first is x_0. A cover hashes neither its
   mode nor its own epoch. *)
Inductive cover :=
  (* Bytes that are neither of the hashes below, and so have no opening. *)
  | Raw (name : nat)
  (* H("cover-fresh"; x_0, r) *)
  | CoverFresh (first : identity) (r : nat)
  (* H("cover"; x_0, e_src, x_src, r) *)
  | Cover (first : identity) (source_epoch : nat) (parent : cover) (r : nat).

Definition first_of (x : cover) : identity :=
  match x with Raw name => Bytes name | CoverFresh first _ | Cover first _ _ _ => first end.

(* An epoch and a cover: an argument of the PRF. *)
Definition place := (nat * cover)%type.

(* A tag, written as the statement that it authenticates. *)
Inductive ring_tag := RingTag (m : ring_mode) (p : place).

Definition same_cover (a b : cover) : {a = b} + {a <> b}.
Proof. repeat (apply same_identity || decide equality). Defined.
Definition same_place (a b : place) : {a = b} + {a <> b}.
Proof. repeat (apply same_cover || decide equality). Defined.
Definition same_tag (a b : option ring_tag) : {a = b} + {a <> b}.
Proof. repeat (apply same_place || decide equality). Defined.

(** * The node *)

Inductive ring_request :=
  | RingEncrypt (epoch : nat) (openings : list nat) (secret commitment r : nat)
  | RingOpen (epoch : nat) (x : cover)
  | RingDecrypt (epoch : nat) (x opening : cover)
  | RingRotate (epoch new_epoch : nat) (x opening : cover) (r : nat).

(* As a call of Node.v. Every client may encrypt, open and rotate. *)
Record ring_call := RingCall {
  ring_node : nat;
  ring_active : nat;
  ring_caller : nat;
  ring_may_decrypt : bool;
  mode_of : ring_mode;
  wants_seeds : bool;                   (* flag bit 2; every call has detail *)
  tags_of : nat -> option ring_tag;     (* by key; None is any other bytes, such as a sealed tag *)
  request_of : ring_request
}.

(* The value of a place is the triple of its mask "dec", its lattice element and its recrypt
   scalar. A real response has the mask and the part for its mode. SeedsAt has the mask and the seed,
   from which both other parts follow. *)
Inductive ring_term := NoValue | ValueAt (p : place) | SeedsAt (p : place) | DifferenceOf (old new : place).

(* rot is the place whose masks "rot" the node returns. *)
Inductive ring_response :=
  | RingRefused
  | RingServed (t : ring_term) (rot : option place) (issued : option ring_tag).

(* The place that a request makes or reads. The node derives a new cover itself. *)
Definition target (c : ring_call) : place :=
  match request_of c with
  | RingEncrypt epoch openings _ w r => (epoch, CoverFresh (Fresh (ring_caller c) openings w) r)
  | RingOpen epoch x | RingDecrypt epoch x _ => (epoch, x)
  | RingRotate epoch new_epoch x _ r => (new_epoch, Cover (first_of x) epoch x r)
  end.

Definition is_opening (epoch : nat) (x opening : cover) : bool :=
  is_yes (same_cover x opening) &&
  match opening with
  | Raw _ => false
  | CoverFresh _ _ => true
  | Cover _ source _ _ => (1 <=? source) && (source <? epoch)
  end.

(* The node holds the epoch, and the tags of all its keys are right. *)
Definition verifies (ks : keyset) (c : ring_call) (epoch : nat) (x : cover) : bool :=
  (1 <=? epoch) && (epoch <=? ring_active c) &&
  forallb (fun key => is_yes (same_tag (tags_of c key) (Some (RingTag (mode_of c) (epoch, x)))))
          (held_keys ks (ring_node c)).

(* The budget of a lattice object's decryptions is left out: it only refuses more. *)
Definition passes (ks : keyset) (c : ring_call) : bool :=
  match request_of c with
  | RingEncrypt epoch openings secret _ _ =>
      (epoch =? ring_active c) && (length openings =? node_count ks) && opens_for (ring_node c) openings secret
  | RingOpen epoch x => verifies ks c epoch x
  | RingDecrypt epoch x opening => verifies ks c epoch x && is_opening epoch x opening && ring_may_decrypt c
  | RingRotate epoch new_epoch x opening _ =>
      verifies ks c epoch x && is_opening epoch x opening && (new_epoch =? ring_active c) && (epoch <? new_epoch)
  end.

Definition flags_defined (c : ring_call) : bool :=
  match request_of c, mode_of c with
  | RingDecrypt _ _ _, Lattice => true
  | _, _ => negb (wants_seeds c)
  end.

Definition ring_serve (ks : keyset) (c : ring_call) : ring_response :=
  let p := target c in
  let new_tag := Some (RingTag (mode_of c) p) in
  if flags_defined c && passes ks c then
    match request_of c with
    | RingEncrypt _ _ _ _ _ => RingServed (ValueAt p) (Some p) new_tag
    | RingOpen _ _ => RingServed NoValue (Some p) None
    | RingDecrypt _ _ _ => RingServed (if wants_seeds c then SeedsAt p else ValueAt p) None None
    | RingRotate epoch _ x _ _ => RingServed (DifferenceOf (epoch, x) p) (Some p) new_tag
    end
  else RingRefused.

(** * The body key is hidden *)

Section Hidden.
Variable R : ring.     (* the product of the three rings of a value *)
Variables (ks : keyset) (corrupt : list nat) (victim : place).
Local Open Scope value_scope.

Definition ring_table := place -> coins R.

(* The victim, and all that rotations can make of it. *)
Fixpoint descends (epoch : nat) (x : cover) : bool :=
  is_yes (same_place (epoch, x) victim) ||
  match x with
  | Cover _ source parent _ => (source <? epoch) && descends source parent
  | _ => false
  end.

(* The calls that the adversary cannot make, in either mode: a permitted decryption of a version of
   the victim, and a call that makes the victim again. For secrecy, that is its encryption with
   the node's opening secret. For revocation, it is the same rotation. *)
Definition forbidden (c : ring_call) : bool :=
  match request_of c with
  | RingEncrypt _ openings secret _ _ => opens_for (ring_node c) openings secret && is_yes (same_place (target c) victim)
  | RingOpen _ _ => false
  | RingDecrypt epoch x _ => ring_may_decrypt c && descends epoch x
  | RingRotate _ _ _ _ _ => is_yes (same_place (target c) victim)
  end.

(* The adversary gets no seed of a version, so those leave a node only through G. *)
Definition seeds_confined : Prop := forall c p rot issued,
  forbidden c = false -> ring_serve ks c = RingServed (SeedsAt p) rot issued -> descends (fst p) (snd p) = false.

(* As in Secrecy.v, the adversary has all tags, the corrupt nodes' shares, and all shares of earlier
   epochs. It also has all masks "rot", so an observation leaves them out. *)
Inductive ring_query := RingAsk (c : ring_call) | RingSteal (i : nat) (p : place).

Variable excluded : ring_call -> bool.

Definition ring_observe (F : ring_table) (q : ring_query) : list R :=
  match q with
  | RingAsk c =>
      if excluded c then [] else
      match ring_serve ks c with
      | RingServed (ValueAt p | SeedsAt p) _ _ => share R ks (ring_node c) (F p)
      | RingServed (DifferenceOf old new) _ _ => share R ks (ring_node c) (fun k => F new k - F old k)
      | _ => []
      end
  | RingSteal i p =>
      if member i (nodes ks) && (member i corrupt || (fst p <? fst victim)) then share R ks i (F p) else []
  end.

(* The adversary A first sees the victim's value plus s. *)
Fixpoint ring_view (A : list (list R) -> ring_query) (F : ring_table) (s : R) (queries : nat) : list (list R) :=
  match queries with
  | 0 => [[s + mask R ks (F victim)]]
  | S earlier => let seen := ring_view A F s earlier in ring_observe F (A seen) :: seen
  end.

Definition masks_alike (s s' : R) (shift : ring_table) : Prop := forall F A queries,
  ring_view A F s queries = ring_view A (fun p k => F p k + shift p k) s' queries.

(* With s = 0 and a uniform s': the adversary cannot tell the victim's value from a uniform one. *)
Definition key_hidden : Prop := forall s s', exists shift, masks_alike s s' shift.

(* That holds even if only the values of the versions are uniform. All others may be any function
   of seeds that the adversary knows, since the shift leaves them as they are. *)
Definition key_hidden_by_versions : Prop := forall s s', exists shift,
  (forall p k, descends (fst p) (snd p) = false -> shift p k = zero R) /\ masks_alike s s' shift.
End Hidden.

(** * The first identity is authentic *)

Section Authentic.
Variables (ks : keyset) (corrupt : list nat) (stolen : nat -> bool).

(* A history h has all calls that anybody made in the two modes, the latest first. *)
Definition served (h : list ring_call) (m : ring_mode) (c : ring_call) : Prop :=
  In c h /\ mode_of c = m /\ honest ks corrupt (ring_node c) = true /\ passes ks c = true.

Definition ring_obtainable (h : list ring_call) (key : nat) (m : ring_mode) (p : place) : Prop :=
  stolen (fst p) = true \/
  (exists i, In i corrupt /\ In key (held_keys ks i)) \/
  (exists c t rot, In c h /\ honest ks corrupt (ring_node c) = true /\ In key (held_keys ks (ring_node c)) /\
     ring_serve ks c = RingServed t rot (Some (RingTag m p))).

(* Tags are ideal: each one that a node is given to verify was obtainable before that call. *)
Fixpoint no_ring_tag_forged (h : list ring_call) : Prop :=
  match h with
  | [] => True
  | c :: earlier => no_ring_tag_forged earlier /\
      forall key m p, In key (held_keys ks (ring_node c)) -> tags_of c key = Some (RingTag m p) -> ring_obtainable earlier key m p
  end.

(* The honest members of a quorum served the cover's decryption, in an epoch that is not stolen. *)
Definition cover_decrypts (h : list ring_call) (m : ring_mode) (x : cover) : Prop :=
  exists epoch quorum, stolen epoch = false /\ is_quorum ks quorum /\
  forall i, In i quorum -> honest ks corrupt i = true ->
  exists c opening, served h m c /\ ring_node c = i /\ request_of c = RingDecrypt epoch x opening.

(* The call encrypts this x_0 for its author, or rotates a cover with this x_0 out of a stolen epoch. *)
Definition is_source (c : ring_call) (first : identity) : Prop :=
  match request_of c with
  | RingEncrypt _ openings _ w _ => first = Fresh (ring_caller c) openings w
  | RingRotate epoch _ x _ _ => stolen epoch = true /\ first = first_of x
  | _ => False
  end.

Definition first_authentic : Prop := forall h m x,
  no_ring_tag_forged h -> cover_decrypts h m x -> exists c, served h m c /\ is_source c (first_of x).
End Authentic.
