(* The algebra of key generation, reshares and repair under TAE3 (10.4 to 10.6), for one key of one
   epoch, and of a rotation between two epochs (8.9). The model has only scalars:
   docs/design/security.md removes signatures, encryption and complaints on paper. Comments name the
   functions and checks of docs/spec/keygen.md. *)

Require Import List Field Permutation.
Import ListNotations.

(* K are the scalars of either group. A member's index is a scalar too. *)
Class field := {
  K : Type;
  zero : K;
  one : K;
  add : K -> K -> K;
  mul : K -> K -> K;
  sub : K -> K -> K;
  div : K -> K -> K;
  neg : K -> K;
  inv : K -> K;
  field_laws : field_theory zero one add mul sub neg div inv eq;
  same : forall a b : K, {a = b} + {a <> b}
}.

Section Model.
Context {F : field}.
Local Infix "+" := add.
Local Infix "*" := mul.
Local Infix "-" := sub.
Local Infix "/" := div.

(** * Polynomials *)

Fixpoint sum (l : list K) (f : K -> K) : K :=
  match l with [] => zero | i :: rest => f i + sum rest f end.

(* f is a polynomial of t coefficients. *)
Fixpoint polynomial (t : nat) (f : K -> K) : Prop :=
  match t with
  | O => forall X, f X = zero
  | S fewer => exists c g, polynomial fewer g /\ forall X, f X = c + X * g X
  end.

(* The polynomial that is 0 at the roots, and 1 at i. *)
Fixpoint basis (roots : list K) (i X : K) : K :=
  match roots with [] => one | k :: rest => (X - k) / (i - k) * basis rest i X end.

Definition lagrange (nodes : list K) (i X : K) : K := basis (remove same i nodes) i X.

(** * Attempts and repairs *)

(* An attempt, complete or not. The name stands for its session. In a reshare, dealers are the old
   indices whose polynomials are combined. The adversary has the shares of the exposed indices. *)
Record terms := Terms { name : nat; threshold : nat; exposed : list K; dealers : list K }.
Inductive attempt := Fresh (m : terms) | Reshare (m : terms) (base : attempt).

Definition terms_of (a : attempt) : terms := match a with Fresh m | Reshare m _ => m end.
Definition is_exposed (a : attempt) (i : K) : bool := if in_dec same i (exposed (terms_of a)) then true else false.

(* Any t indices. *)
Definition quorum (a : attempt) (l : list K) : Prop := NoDup l /\ length l = threshold (terms_of a).

(* Fewer than t indices are exposed, in this attempt and in all from which it descends. *)
Fixpoint valid (a : attempt) : Prop :=
  length (exposed (terms_of a)) < threshold (terms_of a) /\ ~ In zero (exposed (terms_of a)) /\
  match a with
  | Fresh m => NoDup (dealers m) /\ threshold m <= length (dealers m)
  | Reshare m base => valid base /\ quorum base (dealers m)
  end.

Record repair := Repair { nonce : nat; repaired : attempt; lost : K; helpers : list K }.

(* A value for each sender and receiver. The honest members' coins have this type, and so do the
   values that exposed members send. Those are arbitrary: the model checks none of them. *)
Record values := Values { dealt : attempt -> K -> K -> K; blinding : repair -> K -> K -> K }.

Section Run.
Variables coins sent : values.

(* finish_run. In a reshare, an honest dealer replaces its constant term by its old share. *)
Fixpoint share (a : attempt) (i : K) : K :=
  match a with
  | Fresh m => sum (dealers m) (fun d => if is_exposed a d then dealt sent a d i else dealt coins a d i)
  | Reshare m base => sum (dealers m) (fun d => lagrange (dealers m) d zero *
      if is_exposed base d then dealt sent a d i else share base d + dealt coins a d i - dealt coins a d zero)
  end.

(* What an honest dealer seals for i, whether or not its polynomial is combined. *)
Definition deal (a : attempt) (d i : K) : K :=
  match a with
  | Fresh _ => dealt coins a d i
  | Reshare _ base => share base d + dealt coins a d i - dealt coins a d zero
  end.

(* helper_term. For a helper that is not exposed, the summand with k = i is zero. *)
Definition term (r : repair) (i : K) : K :=
  lagrange (helpers r) i (lost r) * share (repaired r) i +
  sum (helpers r) (fun k => blinding coins r i k -
    if is_exposed (repaired r) k then blinding sent r k i else blinding coins r k i).

(* Every scalar that the adversary receives. A justification opens only a deal to an exposed member. *)
Inductive query := Deal (a : attempt) (d i : K) | Blinding (r : repair) (i k : K) | Term (r : repair) (i : K).

Definition allowed (q : query) : Prop :=
  match q with
  | Deal a _ i => valid a /\ is_exposed a i = true
  | Blinding r _ k => is_exposed (repaired r) k = true
  | Term r i => valid (repaired r) /\ quorum (repaired r) (helpers r) /\ is_exposed (repaired r) (lost r) = true /\
                In i (helpers r)
  end.

Definition observe (q : query) : K :=
  match q with Deal a d i => deal a d i | Blinding r i k => blinding coins r i k | Term r i => term r i end.
End Run.

(* The adversary chooses each query, and all that it has sent, from what it has seen. A member that
   has forgotten a session draws a new seed for it, so the adversary also chooses which of each
   member's seeds are in use. The coins of that choice are coins (seeds_in_use m). *)
Record move := Move { seeds_in_use : nat; sent_so_far : values; asked : query }.
Definition adversary := list K -> move.

Fixpoint view (A : adversary) (coins : nat -> values) (queries : nat) : list K :=
  match queries with
  | O => []
  | S earlier =>
      let seen := view A coins earlier in
      let m := A seen in
      observe (coins (seeds_in_use m)) (sent_so_far m) (asked m) :: seen
  end.

(** * Embedding a secret x in the honest members' coins *)

(* The sharing of 1 that is 0 at the exposed indices. *)
Definition L (a : attempt) : K -> K := basis (exposed (terms_of a)) zero.

(* x if i is the first index of l that is not exposed, and otherwise 0. *)
Definition if_first (a : attempt) (l : list K) (i x : K) : K :=
  match find (fun k => negb (is_exposed a k)) l with
  | Some k => if same i k then x else zero
  | None => zero
  end.

(* What embedding 1 adds to the coins. It depends on the terms alone, and not on the coins or on
   what the adversary sends. *)
Definition direction : values := Values
  (fun a d X => match a with Fresh m => if_first a (dealers m) d one | Reshare _ base => L base d end * L a X)
  (fun r i k => if_first (repaired r) (helpers r) k (zero - lagrange (helpers r) i (lost r) * L (repaired r) i)).

Definition embed (x : K) (coins : values) : values := Values
  (fun a d i => dealt coins a d i + x * dealt direction a d i)
  (fun r i k => blinding coins r i k + x * blinding direction r i k).

(** * Statements *)

(* Any t values of a polynomial of t coefficients give every other. *)
Definition interpolation : Prop := forall l f X,
  NoDup l -> polynomial (length l) f -> sum l (fun i => lagrange l i X * f i) = f X.

(* Embedding adds a fixed polynomial of t coefficients to each dealer's, so uniform coins stay uniform. *)
Definition direction_is_polynomial : Prop := forall a d,
  valid a -> polynomial (threshold (terms_of a)) (dealt direction a d).

(* No scalar that the adversary receives depends on x. *)
Definition view_is_independent : Prop := forall A, (forall seen, allowed (asked (A seen))) ->
  forall x coins queries, view A (fun k => embed x (coins k)) queries = view A coins queries.

(* Every honest polynomial and share is a known value plus a known multiple of x. So x times a
   point is enough to compute all public coefficients, and all values of honest nodes. *)
Definition shares_follow_the_key : Prop := forall x coins sent a d i, valid a ->
  deal (embed x coins) sent a d i = deal coins sent a d i + x * dealt direction a d i /\
  share (embed x coins) sent a i = share coins sent a i + x * L a i.

(* What a client combines from the quorum l, whose exposed members respond as they like. *)
Definition combined coins sent a l (responses : K -> K) : K :=
  sum l (fun i => lagrange l i zero * if is_exposed a i then responses i else share coins sent a i).

Definition every_quorum_has_the_key : Prop := forall x coins sent a l responses, valid a -> quorum a l ->
  combined (embed x coins) sent a l responses = combined coins sent a l responses + x.

(* If t members have verified their shares against one polynomial f (checks K and N), its key is x
   plus an offset that can be computed without x. *)
Definition offset_is_known : Prop := forall x coins sent a l f, valid a -> quorum a l ->
  polynomial (length l) f -> (forall i, In i l -> f i = share (embed x coins) sent a i) ->
  f zero = sum l (fun i => lagrange l i zero * share coins sent a i) + x.

(* With checks K and M, the combined polynomial of a reshare has t coefficients and the old key. *)
Definition reshare_keeps_the_key : Prop := forall l old f t, NoDup l -> polynomial (length l) old ->
  (forall d, In d l -> polynomial t (f d) /\ f d zero = old d) ->
  let new := fun X => sum l (fun d => f d X * lagrange l d zero) in
  polynomial t new /\ new zero = old zero.

(* The control: t deals of one dealer give its old share. The adversary has t-1, so no justification
   may open a deal to an honest member. *)
Definition one_more_deal_reveals_a_share : Prop := forall coins sent m base d l,
  let a := Reshare m base in
  polynomial (threshold m) (dealt coins a d) -> valid a -> quorum a l ->
  sum l (fun i => lagrange l i zero * deal coins sent a d i) = share coins sent base d.

(* The hypotheses can be met: 2 of 3 grows to 3 of 5 with other exposed indices, and one of those
   asks for a repair. *)
Definition example_is_allowed : Prop :=
  let index := fun i => Nat.iter i (add one) zero in
  let first := Fresh (Terms 1 2 (map index [1]) (map index [1; 2; 3])) in
  let grown := Reshare (Terms 2 3 (map index [4; 5]) (map index [2; 3])) first in
  allowed (Term (Repair 0 grown (index 4) (map index [1; 2; 5])) (index 1)).

(** * Rotation

   An object moves from an epoch that attempt a shares to one that attempt b shares. A point is
   written as its discrete logarithm, so a mask is the key times the point of the identity. *)

(* prove_rotation in docs/spec/tae3.md: node i's new value, at the point q, minus its old one, at p. *)
Definition rotation_response (old_share new_share p q : K) : K := new_share * q - old_share * p.

(* If both epochs have the same exposed indices, a response depends on the embedded keys x and y only
   through the difference of the masks, y * q - x * p. A rotator learns that difference anyway. *)
Definition rotation_shows_one_difference : Prop := forall x coins sent a y coins' sent' b i p q,
  valid a -> valid b -> Permutation (exposed (terms_of a)) (exposed (terms_of b)) ->
  rotation_response (share (embed x coins) sent a i) (share (embed y coins') sent' b i) p q =
  rotation_response (share coins sent a i) (share coins' sent' b i) p q + L a i * (y * q - x * p).

(* The key of a has the shares f i, of which the adversary has t-1. *)
Definition one_share_missing (a : attempt) (f : K -> K) : Prop :=
  valid a /\ NoDup (exposed (terms_of a)) /\ S (length (exposed (terms_of a))) = threshold (terms_of a) /\
  polynomial (threshold (terms_of a)) f.

(* The part of node i's share that the adversary computes from the exposed shares. *)
Definition known_part (a : attempt) (f : K -> K) (i : K) : K :=
  let known := exposed (terms_of a) in sum known (fun k => lagrange (zero :: known) k i * f k).

(* The attack: the adversary computes the old mask from its shares, node i's response and the difference. *)
Definition response_reveals_the_mask (a b : attempt) (i : K) : Prop := forall f g p q,
  one_share_missing a f -> one_share_missing b g ->
  let response := rotation_response (f i) (g i) p q in
  let known := rotation_response (known_part a f i) (known_part b g i) p q in
  let difference := g zero * q - f zero * p in
  (response - known - L b i * difference) / (L b i - L a i) = f zero * p.

(* The first control, against check Q of docs/spec/tae3.md: a corrupt node has the index c in one of two
   rival reshares, and d in the other. Then the response of any node that is not exposed reveals the mask. *)
Definition rival_sharings_reveal_the_mask : Prop := forall a b c d others i,
  exposed (terms_of a) = c :: others -> exposed (terms_of b) = d :: others -> c <> d ->
  i <> zero -> ~ In i others -> response_reveals_the_mask a b i.

(* The second control, which a recall can bring about: an index is exposed in only one of the two
   generations. Then the response of the node with that index reveals the mask. *)
Definition recall_reveals_the_mask : Prop := forall a b i,
  is_exposed a i <> is_exposed b i -> response_reveals_the_mask a b i.

End Model.
