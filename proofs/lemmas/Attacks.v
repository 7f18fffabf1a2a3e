(* The attacks behind the controls. Node 1 is corrupt, and the adversary asks node 2. Client 7
   is the victim, and client 8 may only encrypt and rotate. Although the secrecy game accepts
   any tags, each attack is shown to use only tags that it can obtain. *)

Require Import Lia Ring Tae.Secrecy Tae.Authenticity Tae.Correctness.
Require Tae.lemmas.Opening.

Definition openings := [11; 12; 13].
Definition showing (t : tag) : shown_tags := fun _ => Some t.
Definition encrypt m client cs secret w := Call 2 2 client false (Encrypt m 2 cs secret w).
Definition victims_encryption m := encrypt m 7 openings 12 99.
Definition rotate enforced epoch new_epoch item :=
  Call 2 (max epoch new_epoch) 8 false
    (Rotate epoch new_epoch item (showing (Tag (item_mode item) epoch (old_identity enforced item)))).
Definition item_of m x := match m with Sealed => SealedItem x None | Layered => LayeredItem x 50 end.

Lemma issued_by position enforced ks corrupt stolen history key t c terms :
  nth_error history position = Some c -> honest ks corrupt (node c) = true -> In key (tag_keys ks (node c)) ->
  serve enforced ks c = Served terms (Some t) -> obtainable enforced ks corrupt stolen history key t.
Proof. intros I%nth_error_In. right. right. eauto 6. Qed.

Ltac issued position := eapply (issued_by position); [reflexivity|reflexivity|assumption|reflexivity].
Ltac unforged :=
  repeat split; intros key t K Shown; try discriminate Shown; injection Shown as <-;
  first [left; reflexivity|issued 0|issued 1|issued 2|issued 3].

(** * Secrecy and revocation *)

(* An attack adds up terms of its observations to get node 2's share of the victim's mask. *)
Inductive step := Plus (q : query) (position : nat) | Minus (q : query) (position : nat).
Definition query_of s := match s with Plus q _ | Minus q _ => q end.
Definition calls_of steps := flat_map (fun s => match query_of s with Ask c => [c] | _ => [] end) steps.

Section Scripts.
Variables (enforced : rules) (s : suite) (m : mode).
Let x := fresh_identity enforced 7 openings 99.
Let move epoch new_epoch item := Ask (rotate enforced epoch new_epoch item).
Let steal epoch y slot := Steal 2 (slot_input enforced (two_of_three s) (Tag m epoch y) slot).
(* The slot that a rotation joins to slot 0, and the position of that difference in its response. *)
Let joined := match m with Sealed => 0 | Layered => 1 end.
Let item := item_of m x.

(* A rotation out of the stolen epoch 1 reveals the mask of its result. *)
Definition from_stolen_epoch new_epoch item :=
  match m with
  | Sealed => [Plus (move 1 new_epoch item) 0; Plus (steal 1 x 0) 0]
  | Layered => [Plus (move 1 new_epoch item) 0]
  end.

(* The victim was encrypted in epoch 2. *)
Definition secrecy_attack (dropped : rule) : list step :=
  match dropped, m with
  (* Repeat the victim's request with its client key, but without node 2's secret. *)
  | CheckOpening, _ => [Plus (Ask (encrypt m 7 openings 0 99)) 0]
  | HashOpenings, _ => [Plus (Ask (encrypt m 7 [1; 2; 3] 2 99)) 0]
  | CheckRight, _ => [Plus (Ask (Call 2 2 8 false (Decrypt m 2 x (showing (Tag m 2 x))))) 0]
  | DifferenceOnly, _ => [Plus (move 2 3 item) joined]
  (* Rotate the victim into the stolen epoch. *)
  | RotateForward, _ => [Minus (move 2 1 item) joined; Plus (steal 1 (new_identity enforced 2 item) joined) 0]
  (* Forge the victim's identity in the stolen epoch, and rotate it onto the victim. *)
  | NewIdentity, _ => from_stolen_epoch 2 item
  (* Give the victim and an object with known masks the same child. *)
  | HashSourceEpoch, _ => [Plus (steal 1 x 0) 0; Plus (move 1 3 item) joined; Minus (move 2 3 item) joined]
  | HashParent, Sealed =>
      from_stolen_epoch 2 item ++ [Plus (move 2 3 (SealedItem x (Some (1, x)))) 0; Minus (move 2 3 item) 0]
  | HashParent, Layered =>
      [Plus (Ask (encrypt m 8 [1; 2; 3] 2 4)) 0; Plus (move 2 3 (item_of m (Fresh 8 [1; 2; 3] 4))) 1; Minus (move 2 3 item) 1]
  (* The rotator gets the new slot 0, which is then also the mask of slot 1. *)
  | SeparateSlots, _ => [Plus (move 2 3 item) 0; Minus (move 2 3 item) 1]
  | _, _ => []
  end.
End Scripts.

Section Recovery.
Variable R : ring.
Hypothesis nontrivial : one R <> zero R.
Add Ring laws : (ring_laws R).
Local Open Scope value_scope.

(* In TAE1, node 2's last value is that of the key which node 1 lacks. *)
Definition pick (o : observation R) position := last (nth position o []) (zero R).

Definition second_share steps (seen : list (observation R)) :=
  sum R (map (fun '(s, o) => match s with Plus _ p => pick o p | Minus _ p => neg R (pick o p) end) (combine steps seen)).

(* The observations are the header, node 1's share, and those of the steps. *)
Definition recover s steps (seen : list (observation R)) :=
  let first_share := sum R (hd [] (nth 1 seen [])) in
  let second := second_share steps (skipn 2 seen) in
  pick (hd [] seen) 0 - match s with TAE1 => first_share + second | TAE3 => first_share + first_share - second end.

Definition play enforced s victim steps : adversary R :=
  let first := Steal 1 (slot_input enforced (two_of_three s) victim 0) in
  fun seen => nth (pred (length seen)) (first :: map query_of steps) first.

Lemma broken enforced s corrupt victim excluded steps :
  no_tag_forged enforced (two_of_three s) corrupt (fun epoch => epoch <? tag_epoch victim)
    (rev (victims_encryption (tag_mode victim) :: calls_of steps)) ->
  (forall F contents, contents 0 = recover s steps (rev
    (view enforced R (two_of_three s) corrupt victim excluded (play enforced s victim steps) F contents (S (length steps))))) ->
  ~ contents_hidden enforced R (two_of_three s) corrupt victim excluded.
Proof.
  intros _ Recovers Hidden. destruct (Hidden (fun _ => one R) (fun _ => zero R)) as [shift Same].
  apply nontrivial. rewrite (Recovers (fun _ _ => zero R) (fun _ => one R)), Same. symmetry. apply (Recovers _ (fun _ => zero R)).
Qed.

Ltac recovers := intros F contents; cbv - [value zero one add mul sub neg]; ring.

Lemma secrecy_control s m r :
  In r [CheckOpening; HashOpenings; CheckRight; RotateForward; NewIdentity; HashSourceEpoch; HashParent; DifferenceOnly]
  \/ r = SeparateSlots /\ m = Layered ->
  ~ secrecy (without r) R (two_of_three s) [1] m.
Proof.
  intros Listed Secret. generalize (Secret 2 7 openings 99). clear Secret. cbn [In] in Listed.
  decompose [or and False] Listed; clear Listed; subst; destruct s; try destruct m;
    match goal with |- context [contents_hidden ?enforced _ (two_of_three ?s) _ (Tag ?m _ _)] =>
      match enforced with without ?r => (apply broken with (steps := secrecy_attack enforced s m r); [unforged|recovers]) end
    end.
Qed.

(* The victim is rotated from epoch 2 to 3. The adversary rotates the same identity from epoch 1. *)
Lemma revocation_control s m r : In r [NewIdentity; HashSourceEpoch] \/ r = HashLayer /\ m = Layered ->
  ~ revocation (without r) R (two_of_three s) [1] m.
Proof.
  set (x := Fresh 7 openings 99). intros [Listed|[-> ->]] Revoked.
  - assert (M : item_mode (item_of m x) = m) by now destruct m.
    generalize (Revoked 2 3 _ M). apply broken with (steps := from_stolen_epoch (without r) s m 3 (item_of m x)).
    + destruct Listed as [<-|[<-|[]]], s, m; unforged.
    + destruct Listed as [<-|[<-|[]]], s, m; recovers.
  - generalize (Revoked 1 2 (LayeredItem x 50) eq_refl).
    destruct s; (apply broken with (steps := [Plus (Ask (rotate (without HashLayer) 1 2 (LayeredItem x 51))) 0]); [unforged|recovers]).
Qed.

Lemma repeated_rotation s m : exists item, item_mode item = m /\
  let x := new_identity all_rules 1 item in
  ~ contents_hidden all_rules R (two_of_three s) [1] (Tag m 2 x) (allowed_to_decrypt x).
Proof.
  set (item := item_of m (Fresh 7 openings 99)). exists item. split; [now destruct m|].
  apply broken with (steps := from_stolen_epoch all_rules s m 2 item).
  - destruct s, m; unforged.
  - destruct s, m; recovers.
Qed.

Lemma t_corrupt_nodes s m : ~ secrecy all_rules R (two_of_three s) [1; 2] m.
Proof.
  intros Secret. generalize (Secret 2 7 openings 99).
  apply broken with (steps := [Plus (Steal 2 (slot_input all_rules (two_of_three s) (Tag m 2 (Fresh 7 openings 99)) 0)) 0]).
  - unforged.
  - destruct s, m; recovers.
Qed.
End Recovery.

(** * Authenticity *)

Definition decrypt m epoch x tags := Call 2 epoch 8 true (Decrypt m epoch x tags).
Definition first_epoch epoch := epoch =? 1.

Lemma opened enforced s m epoch x tags earlier client cs w :
  reader_accepts enforced m (fresh_identity enforced client cs w) x ->
  first_epoch epoch = false ->
  serve enforced (two_of_three s) (decrypt m epoch x tags) <> Refused ->
  opens enforced (two_of_three s) [1] first_epoch (decrypt m epoch x tags :: earlier) (Object m client cs w) x.
Proof.
  intros. exists epoch, [1; 2]. repeat split; auto.
  - repeat constructor; cbn; lia.
  - intros i. cbn. lia.
  - intros i [<-|[<-|[]]]; [discriminate|]. exists (decrypt m epoch x tags), tags. cbn [In]. auto.
Qed.

(* A history in which the object opens, although no call in it asks to encrypt that object. *)
Definition forgery (dropped : rule) m : list call * object :=
  let enforced := without dropped in
  let x := fresh_identity enforced 7 openings 99 in
  let other := match m with Sealed => Layered | Layered => Sealed end in
  let genuine := [decrypt m 2 x (showing (Tag m 2 x)); victims_encryption m] in
  let child := new_identity enforced 2 (SealedItem x None) in
  match dropped with
  | HashClient => (genuine, Object m 8 openings 99)
  | HashOpenings => (genuine, Object m 7 [1; 2; 3] 99)
  | HashCommitment => (genuine, Object m 7 openings 98)
  | HashFirst =>
      ([decrypt m 3 child (showing (Tag m 3 child)); rotate enforced 2 3 (SealedItem x None); victims_encryption m],
       Object m 7 openings 98)
  | TagBindsMode => ([decrypt m 2 x (showing (Tag other 2 x)); victims_encryption other], Object m 7 openings 99)
  | TagBindsEpoch => ([decrypt m 2 x (showing (Tag m 1 x))], Object m 7 openings 99)
  | _ => ([decrypt m 2 x (fun _ => None)], Object m 7 openings 99)
  end.

Ltac accepted := first [now exists None|now exists []|now exists (Some (2, Fresh 7 openings 99))|now exists [(2, 50)]].

Lemma authenticity_control s m r :
  In r [HashClient; HashOpenings; HashCommitment; VerifyTags; TagBindsMode; TagBindsEpoch] \/ r = HashFirst /\ m = Sealed ->
  ~ authenticity (without r) (two_of_three s) [1] first_epoch m.
Proof.
  intros Listed Authentic. specialize (Authentic (fst (forgery r m)) (snd (forgery r m))). cbn [In] in Listed.
  decompose [or and False] Listed; clear Listed; subst; destruct s; try destruct m;
    (edestruct Authentic as [(i & _ & c & epoch & secret & C & _ & Caller & Request & _)
                            |(epoch & y & i & _ & _ & Stolen & _ & c & new_epoch & item & tags & C & _ & Request & _)];
      [reflexivity|unforged|apply opened; [accepted|reflexivity|discriminate]| |]);
    cbn [forgery fst In] in C; decompose [or False] C; subst c; try discriminate;
    injection Request; intros; subst; discriminate.
Qed.

Lemma genuine_object_opens s m : exists history o x,
  object_mode o = m /\ stolen_epochs_refused all_rules (two_of_three s) [1] first_epoch history /\
  no_tag_forged all_rules (two_of_three s) [1] first_epoch history /\
  opens all_rules (two_of_three s) [1] first_epoch history o x.
Proof.
  set (item := item_of m (Fresh 7 openings 99)). set (child := new_identity all_rules 2 item).
  exists [decrypt m 3 child (showing (Tag m 3 child)); rotate all_rules 2 3 item; victims_encryption m], (Object m 7 openings 99), child.
  split; [reflexivity|split].
  - intros m' epoch y i Stolen _ (c & new_epoch & item' & tags & [<-|[<-|[<-|[]]]] & _ & Request & _); try discriminate.
    injection Request; intros; subst; discriminate.
  - destruct s, m; (split; [unforged|apply opened; [accepted|reflexivity|discriminate]]).
Qed.

(* The adversary makes the tag of epoch 1 itself. *)
Lemma rotated_forgery_opens s m : exists history o x,
  object_mode o = m /\ no_tag_forged all_rules (two_of_three s) [1] first_epoch history /\
  opens all_rules (two_of_three s) [1] first_epoch history o x /\
  forall i, ~ encrypted_at all_rules (two_of_three s) history o i.
Proof.
  set (item := item_of m (Fresh 7 openings 99)). set (child := new_identity all_rules 1 item).
  exists [decrypt m 2 child (showing (Tag m 2 child)); rotate all_rules 1 2 item], (Object m 7 openings 99), child.
  split; [reflexivity|split; [|split]].
  - destruct s, m; unforged.
  - destruct s, m; (apply opened; [|reflexivity|discriminate]); first [now exists (Some (1, Fresh 7 openings 99))|now exists [(1, 50)]].
  - intros i (c & epoch & secret & [<-|[<-|[]]] & _ & _ & Request & _); discriminate.
Qed.

(** * Correctness *)

(* Three rotations push the secret out of the two slots. *)
Lemma correctness_control R F s : ~ correctness (without StayInEra) R (two_of_three s) F Layered.
Proof.
  intros (_ & _ & Opens). set (first := Fresh 7 openings 99).
  set (aged := fun age => exists o x,
    honest_object (without StayInEra) R (two_of_three s) F Layered first o /\
    stored_tag R o = Tag Layered (2 + age) x /\ base_slot R o = age).
  assert (Aged : forall age, aged age).
  { induction age as [|age (o & x & Honest & Stored & Base)].
    - do 2 eexists. split; [apply by_encryption with (c := victims_encryption Layered) (contents := fun _ => zero R)
        (epoch := 2) (openings := openings) (secret := 12) (commitment := 99); reflexivity|now split].
    - set (c := Call 2 (3 + age) 8 false (Rotate (2 + age) (3 + age) (LayeredItem x 50) (tags_of R o))).
      assert (exists terms, serve (without StayInEra) (two_of_three s) c =
                            Served terms (Some (Tag Layered (3 + age) (Relayered (2 + age) x 50)))) as [terms Response].
      { unfold serve, c, tags_of, holds_epoch. rewrite Stored. cbn [call_request active_epoch node].
        change (tags_verify _ ?ks ?i _ _) with (tags_verify all_rules ks i (Tag Layered (2 + age) x) (fun _ => Some (Tag Layered (2 + age) x))).
        rewrite Opening.own_tags_verify, Nat.eqb_refl, (proj2 (Nat.ltb_lt _ _)), !(proj2 (Nat.leb_le _ _)) by lia.
        eexists. reflexivity. }
      do 2 eexists. split.
      + apply by_rotation with (c := c) (new_epoch := 3 + age) (commitment := 50) (layer_secret := zero R) (1 := Honest) (3 := Response).
        unfold item_for. now rewrite Stored.
      + unfold rotated. rewrite Stored. cbn. now rewrite Base. }
  destruct (Aged 3) as (o & x & Honest & _ & Base).
  destruct (Opens first o 2 _ 8 Honest (le_n _)) as (_ & _ & _ & Fits & _). cbn in Fits. lia.
Qed.

Lemma every_rule_is_needed R F s r : one R <> zero R -> exists m,
  ~ (secrecy (without r) R (two_of_three s) [1] m /\ revocation (without r) R (two_of_three s) [1] m /\
     authenticity (without r) (two_of_three s) [1] first_epoch m /\ correctness (without r) R (two_of_three s) F m).
Proof.
  intros Nontrivial. exists (match r with HashFirst => Sealed | _ => Layered end). intros (Secret & Revoked & Authentic & Correct).
  destruct r; first
    [apply secrecy_control in Secret; cbn; tauto|apply revocation_control in Revoked; cbn; tauto
    |apply authenticity_control in Authentic; cbn; tauto|now apply correctness_control in Correct].
Qed.
