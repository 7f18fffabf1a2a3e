(* The statements of Dkg.v. All values are linear in the coins, and L interpolates like any sharing. *)

Require Import List Field Lia Arith Permutation Tae.Dkg.
Require Qcanon.
Import ListNotations.

Section Algebra.
Context {the_field : field}.
Add Field scalars : (@field_laws the_field).
Local Infix "+" := add.
Local Infix "*" := mul.
Local Infix "-" := sub.
Local Infix "/" := div.

Lemma apart a b : a <> b -> a - b <> zero.
Proof. intros N E. apply N. replace a with (a - b + b) by ring. rewrite E. ring. Qed.

Lemma sum_linear l f g h x : (forall i, In i l -> f i = g i + x * h i) -> sum l f = sum l g + x * sum l h.
Proof. induction l; simpl; intros E; [ring|]. rewrite E, IHl; auto. ring. Qed.

Lemma sum_zero l f : (forall i, In i l -> f i = zero) -> sum l f = zero.
Proof. induction l; simpl; intros E; auto. rewrite E, IHl; auto. ring. Qed.

Lemma sum_single l f k : NoDup l -> In k l -> (forall i, In i l -> i <> k -> f i = zero) -> sum l f = f k.
Proof.
  induction 1; simpl; intros I E; [tauto|]. destruct I as [->|I].
  - rewrite sum_zero; [ring|]. intros i J. apply E; auto. congruence.
  - rewrite IHNoDup, (E x); auto; [ring|congruence].
Qed.

Lemma poly_zero t : forall f, (forall X, f X = zero) -> polynomial t f.
Proof. induction t; simpl; auto. intros f E. exists zero, f. split; auto. intro. rewrite E. ring. Qed.

Lemma poly_linear t : forall f g h a b, polynomial t g -> polynomial t h ->
  (forall X, f X = a * g X + b * h X) -> polynomial t f.
Proof.
  induction t; simpl; intros f g h a b G H E.
  - intro. rewrite E, G, H. ring.
  - destruct G as (c & g' & G & Eg), H as (d & h' & H & Eh).
    exists (a * c + b * d), (fun X => a * g' X + b * h' X). split.
    + apply (IHt _ g' h' a b); auto.
    + intro. rewrite E, Eg, Eh. ring.
Qed.

Lemma poly_more t : forall u f, polynomial t f -> t <= u -> polynomial u f.
Proof.
  induction t; intros u f P T; [now apply poly_zero|].
  destruct u; [lia|]. destruct P as (c & g & G & E). exists c, g. split; auto. apply IHt; auto. lia.
Qed.

Lemma poly_raise t g : polynomial t g -> polynomial (S t) (fun X => X * g X).
Proof. exists zero, g. split; auto. intro. ring. Qed.

Lemma poly_divide k t : forall f, polynomial (S t) f -> exists g, polynomial t g /\ forall X, f X = f k + (X - k) * g X.
Proof.
  induction t; intros f (c & g & G & E).
  - exists g. split; auto. intro. simpl in G. rewrite !E, !G. ring.
  - destruct (IHt g G) as (h & H & Eh). exists (fun X => g k + X * h X). split.
    + exists (g k), h. auto.
    + intro. rewrite !E, (Eh X). ring.
Qed.

Lemma poly_roots l : NoDup l -> forall f, polynomial (length l) f -> (forall i, In i l -> f i = zero) -> forall X, f X = zero.
Proof.
  induction 1 as [|k l N D IH]; intros f P Z X; [apply P|].
  destruct (poly_divide k _ _ P) as (g & G & E).
  rewrite E, (Z k), (IH g); simpl; auto; [ring|]. intros i I.
  assert (A : i - k <> zero) by (apply apart; congruence).
  replace (g i) with ((f i - f k) / (i - k)) by (rewrite (E i); field; auto).
  rewrite !Z; simpl; auto. field; auto.
Qed.

Lemma poly_sum t l c f : (forall i, In i l -> polynomial t (f i)) -> polynomial t (fun X => sum l (fun i => f i X * c i)).
Proof.
  induction l; simpl; intro P; [now apply poly_zero|].
  apply (poly_linear t _ (f a) (fun X => sum l (fun i => f i X * c i)) (c a) one); auto. intro. ring.
Qed.

Lemma basis_poly l i : polynomial (S (length l)) (basis l i).
Proof.
  induction l as [|k l IH].
  - exists one, (fun _ => zero). simpl. split; auto. intro. ring.
  - apply (poly_linear _ _ (fun X => X * basis l i X) (basis l i) (inv (i - k)) (zero - k * inv (i - k))).
    + now apply poly_raise.
    + apply (poly_more _ _ _ IH). simpl. lia.
    + intro. simpl. rewrite (Fdiv_def field_laws). ring.
Qed.

Lemma basis_root l i X : In X l -> basis l i X = zero.
Proof. induction l; simpl; [tauto|]. rewrite (Fdiv_def field_laws). intros [->|I]; [|rewrite IHl; auto]; ring. Qed.

Lemma basis_one l i : ~ In i l -> basis l i i = one.
Proof. induction l; simpl; auto. intro N. rewrite IHl by tauto. field. apply apart. intuition. Qed.

Lemma interpolate l f X : NoDup l -> polynomial (length l) f -> sum l (fun i => lagrange l i X * f i) = f X.
Proof.
  intros D P. set (g := fun X => sum l (fun i => lagrange l i X * f i)). fold (g X).
  enough (E : g X - f X = zero) by (replace (g X) with (g X - f X + f X) by ring; rewrite E; ring).
  apply (poly_roots l D (fun X => g X - f X)).
  - apply (poly_linear _ _ g f one (zero - one)); auto; [|intro; ring].
    apply poly_sum. intros i I. apply (poly_more _ _ _ (basis_poly _ i)). now apply remove_length_lt.
  - intros k I. unfold g, lagrange. rewrite (sum_single l _ k); auto.
    + rewrite basis_one; [ring|apply remove_In].
    + intros i _ N. rewrite basis_root; [ring|]. apply in_in_remove; auto.
Qed.

Lemma few a : valid a -> length (exposed (terms_of a)) < threshold (terms_of a).
Proof. destruct a; simpl; tauto. Qed.

Lemma L_zero a : valid a -> L a zero = one.
Proof. intro. apply basis_one. destruct a; simpl in *; tauto. Qed.

Lemma L_exposed a i : is_exposed a i = true -> L a i = zero.
Proof. unfold is_exposed. destruct in_dec; [|discriminate]. intro. now apply basis_root. Qed.

Lemma L_poly a : valid a -> polynomial (threshold (terms_of a)) (L a).
Proof. intro V. apply (poly_more _ _ _ (basis_poly _ zero)), few, V. Qed.

Lemma L_quorum a l X : valid a -> quorum a l -> sum l (fun i => lagrange l i X * L a i) = L a X.
Proof. intros V [D T]. apply interpolate; auto. rewrite T. now apply L_poly. Qed.

Lemma first_exposed a l i x : is_exposed a i = true -> if_first a l i x = zero.
Proof.
  unfold if_first. intro E. destruct find eqn:F; auto. destruct same; auto.
  subst. apply find_some in F. rewrite E in F. now destruct F.
Qed.

Lemma first_scale a l i x : if_first a l i x = x * if_first a l i one.
Proof. unfold if_first. destruct find; [destruct same|]; ring. Qed.

Lemma first_sum a l : valid a -> NoDup l -> threshold (terms_of a) <= length l -> sum l (fun i => if_first a l i one) = one.
Proof.
  intros V D T. unfold if_first. destruct find eqn:F.
  - apply find_some in F. rewrite (sum_single l _ k); try tauto; intros; destruct same; congruence.
  - apply few in V. enough (length l <= length (exposed (terms_of a))) by lia.
    apply NoDup_incl_length; auto. intros i I. apply (find_none _ _ F) in I.
    unfold is_exposed in I. now destruct in_dec.
Qed.

Lemma share_moves x coins sent a : valid a -> forall i, share (embed x coins) sent a i = share coins sent a i + x * L a i.
Proof.
  induction a as [m|m base IH]; intros V i; pose proof V as (_ & _ & V1 & V2).
  - replace (x * L (Fresh m) i) with (x * L (Fresh m) i * sum (dealers m) (fun d => if_first (Fresh m) (dealers m) d one))
      by (rewrite first_sum; auto; ring).
    apply sum_linear. intros d _. simpl. destruct is_exposed eqn:E; [rewrite first_exposed; auto|]; ring.
  - replace (x * L (Reshare m base) i)
      with (x * L (Reshare m base) i * sum (dealers m) (fun d => lagrange (dealers m) d zero * L base d))
      by (rewrite L_quorum, L_zero; auto; ring).
    simpl. apply sum_linear. intros d _.
    destruct is_exposed eqn:E; [rewrite (L_exposed _ _ E)|rewrite IH, L_zero; auto]; ring.
Qed.

Lemma deal_moves x coins sent a d i : valid a ->
  deal (embed x coins) sent a d i = deal coins sent a d i + x * dealt direction a d i.
Proof. intro V. destruct a; simpl; [|rewrite share_moves, L_zero by apply V]; ring. Qed.

Lemma observe_stays x coins sent q : allowed q -> observe (embed x coins) sent q = observe coins sent q.
Proof.
  destruct q as [a d i|r i k|r i]; cbn [allowed observe].
  - intros [V E]. rewrite deal_moves; auto. simpl. rewrite (L_exposed _ _ E). ring.
  - intro E. simpl. rewrite first_exposed; auto. ring.
  - intros (V & Q & E & _). unfold term. rewrite share_moves; auto.
    set (w := fun k => lagrange (helpers r) k (lost r) * L (repaired r) k).
    set (e := fun k => if_first (repaired r) (helpers r) k one).
    set (g := fun k => blinding coins r i k - if is_exposed (repaired r) k then blinding sent r k i else blinding coins r k i).
    rewrite (sum_linear _ _ (fun k => g k + (x * e i) * w k) e (zero - x * w i)).
    + rewrite (sum_linear _ (fun k => g k + (x * e i) * w k) g w (x * e i)) by auto.
      unfold w, e. rewrite L_quorum, (L_exposed _ _ E), first_sum; auto; [ring|apply Q|destruct Q; lia].
    + intros k _. unfold g, e, w. simpl. rewrite (first_scale _ _ k), (first_scale _ _ i).
      destruct (is_exposed (repaired r) k) eqn:F; [rewrite (L_exposed _ _ F)|]; ring.
Qed.

Lemma direction_poly : direction_is_polynomial.
Proof.
  intros a d V. simpl. set (c := match a with Fresh _ => _ | _ => _ end).
  apply (poly_linear _ _ (L a) (L a) c zero); auto using L_poly. intro. ring.
Qed.

Lemma view_stays : view_is_independent.
Proof. intros A OK x coins. induction queries; simpl; auto. now rewrite IHqueries, observe_stays. Qed.

Lemma shares_move : shares_follow_the_key.
Proof. split; auto using deal_moves, share_moves. Qed.

Lemma combined_moves : every_quorum_has_the_key.
Proof.
  intros x coins sent a l responses V Q.
  replace x with (x * sum l (fun i => lagrange l i zero * L a i)) at 2 by (rewrite L_quorum, L_zero; auto; ring).
  apply sum_linear. intros i _. destruct is_exposed eqn:E; [rewrite (L_exposed _ _ E)|rewrite share_moves; auto]; ring.
Qed.

Lemma offset : offset_is_known.
Proof.
  intros x coins sent a l f V Q P E. rewrite <- (interpolate l f zero) by (auto; apply Q).
  replace x with (x * sum l (fun i => lagrange l i zero * L a i)) by (rewrite L_quorum, L_zero; auto; ring).
  apply sum_linear. intros i I. rewrite E, share_moves; auto. ring.
Qed.

Lemma key_stays : reshare_keeps_the_key.
Proof.
  intros l old f t D P C. split; [apply poly_sum, C|].
  rewrite (sum_linear l _ (fun d => lagrange l d zero * old d) old zero), interpolate; auto; [ring|].
  intros d I. destruct (C d I) as [_ ->]. ring.
Qed.

Lemma opened_deal : one_more_deal_reveals_a_share.
Proof.
  intros coins sent m base d l a P V [D T]. rewrite interpolate; auto; [simpl; ring|].
  apply few in V. simpl in V, T. rewrite T. destruct (threshold m); [lia|]. destruct P as (c & g & G & E).
  exists (share coins sent base d), g. split; auto. intro. simpl. rewrite !E. ring.
Qed.

Lemma basis_order l m i X : Permutation l m -> basis l i X = basis m i X.
Proof. induction 1; simpl; [easy|congruence|ring|congruence]. Qed.

Lemma one_difference : rotation_shows_one_difference.
Proof.
  intros x coins sent a y coins' sent' b i p q Va Vb Same. unfold rotation_response.
  rewrite !share_moves by auto. unfold L. rewrite (basis_order _ _ _ _ Same). ring.
Qed.

Lemma zero_is_hidden a : valid a -> ~ In zero (exposed (terms_of a)).
Proof. destruct a; simpl; tauto. Qed.

Lemma share_splits a f i : one_share_missing a f -> f i = known_part a f i + L a i * f zero.
Proof.
  intros (V & D & T & P). apply zero_is_hidden in V.
  rewrite <- (interpolate (zero :: exposed (terms_of a)) f i); [|now constructor|simpl length; now rewrite T].
  unfold known_part, L. cbn [sum]. unfold lagrange at 1. rewrite remove_cons, notin_remove by auto. ring.
Qed.

Lemma unequal_weights a b i : (valid a -> valid b -> L b i <> L a i) -> response_reveals_the_mask a b i.
Proof.
  intros N f g p q Hf Hg. unfold rotation_response. cbv zeta.
  rewrite (share_splits a f i Hf), (share_splits b g i Hg). field. apply apart, N; [apply Hf|apply Hg].
Qed.

Lemma cancel a b c : c <> zero -> a * c = b * c -> a = b.
Proof. intros N E. replace a with (a * c / c) by (field; auto). rewrite E. field; auto. Qed.

Lemma opposite a : a <> zero -> neg a <> zero.
Proof. intros N E. apply N. replace a with (neg (neg a)) by ring. rewrite E. ring. Qed.

Lemma basis_nonzero l X : ~ In zero l -> ~ In X l -> basis l zero X <> zero.
Proof.
  induction l as [|k l IH]; simpl; intros Z N; [apply (F_1_neq_0 field_laws)|].
  intro E. apply (apart X k); [intuition|]. apply (cancel _ _ (basis l zero X)); [tauto|].
  replace ((X - k) * basis l zero X) with ((X - k) / (zero - k) * basis l zero X * (zero - k)).
  - rewrite E. ring.
  - field. apply opposite. tauto.
Qed.

Lemma rivals : rival_sharings_reveal_the_mask.
Proof.
  intros a b c d others i A B Differ I Honest. apply unequal_weights.
  intros Va%zero_is_hidden Vb%zero_is_hidden. unfold L. rewrite A, B in *. simpl in *.
  intros E%cancel; [|apply basis_nonzero; tauto]. apply Differ, (cancel _ _ i I).
  replace (c * i) with (c * d - (i - d) / (zero - d) * (c * d)) by (field; apply opposite; tauto).
  rewrite E. field. apply opposite. tauto.
Qed.

Lemma L_hidden a i : valid a -> is_exposed a i = false -> L a i <> zero.
Proof. unfold is_exposed. destruct in_dec; [discriminate|]. intros V _. apply basis_nonzero; auto using zero_is_hidden. Qed.

Lemma recall : recall_reveals_the_mask.
Proof.
  intros a b i Differ. apply unequal_weights. intros Va Vb.
  destruct (is_exposed a i) eqn:A, (is_exposed b i) eqn:B; try easy.
  - rewrite (L_exposed _ _ A). now apply L_hidden.
  - rewrite (L_exposed _ _ B). now apply not_eq_sym, L_hidden.
Qed.

End Algebra.

Definition rationals : field := {| field_laws := Qcanon.Qcft; same := Qcanon.Qc_eq_dec |}.

Lemma example : @example_is_allowed rationals.
Proof. unfold example_is_allowed. simpl. repeat split; auto; repeat constructor; simpl; intuition discriminate. Qed.
