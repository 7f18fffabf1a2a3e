(* The statements of Covers.v, and the attack behind its control. *)

Require Import Lia Ring Tae.Covers Tae.lemmas.Layout Tae.lemmas.Sharing.

Section Hidden.
Variables (R : ring) (ks : keyset) (corrupt : list nat) (victim : place).
Add Ring laws : (ring_laws R).
Local Open Scope value_scope.

Lemma descends_late x : forall epoch, descends victim epoch x = true -> fst victim <= epoch.
Proof.
  induction x; intros epoch; cbn [descends]; destruct (same_place _ _) as [E|]; try (now rewrite <- E); cbn [is_yes orb]; try easy.
  intros [L%Nat.ltb_lt D%IHx]%andb_prop. lia.
Qed.

Lemma descends_self : descends victim (fst victim) (snd victim) = true.
Proof. destruct victim as [e []]; cbn [descends fst snd]; now destruct (same_place _ _). Qed.

(* The shift adds s - s' to every value in the victim's tree, under a key that no corrupt node holds. *)
Lemma hides : keyset_suite ks = TAE1 -> threshold ks <= node_count ks -> length corrupt < threshold ks ->
  key_hidden_by_versions R ks corrupt victim (forbidden victim).
Proof.
  intros Suite T Few s s'.
  destruct (invisible_sharing R ks corrupt T Few) as (z & One & Invisible); [intros E; congruence|].
  set (offset := fun p : place => if descends victim (fst p) (snd p) then s - s' else zero R).
  exists (fun p k => offset p * z k). split; [intros p k Other; unfold offset; rewrite Other; ring|].
  intros F A queries. induction queries as [|queries IH]; cbn [ring_view].
  - do 2 f_equal. symmetry. erewrite mask_linear by (intros k; reflexivity).
    unfold offset. rewrite One, descends_self. ring.
  - rewrite <- IH. f_equal. destruct (A _) as [c|i p]; cbn [ring_observe].
    + unfold ring_serve. destruct (forbidden victim c) eqn:Free, (flags_defined c), (passes ks c) eqn:Passes; auto.
      unfold forbidden, passes, target in *. cbn [andb]. destruct (request_of c), (wants_seeds c); auto;
        apply andb_prop in Passes as [_ Last]; rewrite ?Last in Free; cbn [andb] in Free;
        apply share_unchanged with (a := zero R) (z := z); auto; intros k; unfold offset;
        cbn [fst snd descends]; rewrite Free, ?Last; cbn [orb andb]; ring.
    + destruct (_ && _) eqn:Allowed; auto. apply share_unchanged with (a := offset p) (z := z); auto.
      apply andb_prop in Allowed as [N%member_In [C%member_In|Early%Nat.ltb_lt]%orb_prop]; auto.
      left. unfold offset. destruct (descends _ _ _) eqn:D; auto. apply descends_late in D. lia.
Qed.

Lemma confined : seeds_confined ks victim.
Proof.
  intros c p rot issued Free. unfold ring_serve. destruct (flags_defined c), (passes ks c) eqn:Passes; try easy.
  unfold forbidden, passes, target in *. cbn [andb]. destruct (request_of c), (wants_seeds c); try easy.
  apply andb_prop in Passes as [_ May]. rewrite May in Free. now intros [= <- _ _].
Qed.
End Hidden.

Section Authentic.
Variables (ks : keyset) (corrupt : list nat) (stolen : nat -> bool).

Lemma verified_obtainable h c key epoch x : no_ring_tag_forged ks corrupt stolen h -> In c h ->
  In key (held_keys ks (ring_node c)) -> verifies ks c epoch x = true ->
  ring_obtainable ks corrupt stolen h key (mode_of c) (epoch, x).
Proof.
  intros Ideal I Held [_ V]%andb_prop. rewrite forallb_forall in V. specialize (V key Held).
  destruct (same_tag _ _) as [Shown|]; [|easy]. induction h as [|d h IH]; [easy|]. destruct Ideal as [Ideal Now].
  assert (ring_obtainable ks corrupt stolen h key (mode_of c) (epoch, x)) as [S|[C|(e & t & rot & E & Rest)]]
    by (destruct I as [->|I]; auto); [now left|now right; left|].
  right. right. exists e, t, rot. auto with datatypes.
Qed.

(* The hidden key's tags lead from a cover back through its parents. *)
Lemma has_source h key m : no_ring_tag_forged ks corrupt stolen h -> (forall i, In i corrupt -> ~ In key (held_keys ks i)) ->
  forall x epoch, stolen epoch = false -> ring_obtainable ks corrupt stolen h key m (epoch, x) ->
  exists c, served ks corrupt h m c /\ is_source stolen c (first_of x).
Proof.
  intros Ideal Lacks. induction x as [|first r|first source parent IH r];
    (intros now Safe [S|[(i & C & K)|(c & t & rot & I & Honest & Held & E)]]; [simpl in S; congruence|now destruct (Lacks i)|]);
    unfold ring_serve, target in E; destruct (flags_defined c), (passes ks c) eqn:Passes, (request_of c) eqn:Q; inversion E; subst.
  - exists c. unfold served, is_source. now rewrite Q.
  - destruct (stolen source) eqn:S; [exists c; unfold served, is_source; now rewrite Q|].
    apply (IH source S), verified_obtainable; auto. unfold passes in Passes. rewrite Q in Passes. now destruct (verifies _ _ _ _).
Qed.

Lemma authentic : threshold ks <= node_count ks -> length corrupt < threshold ks -> first_authentic ks corrupt stolen.
Proof.
  intros T Few h m x Ideal (epoch & quorum & Safe & Quorum & All).
  destruct (few_lack_a_key ks corrupt T Few) as (key & K & Lacks).
  destruct (quorum_holds_every_key ks quorum key Quorum K) as (i & I & Held).
  destruct (All i I) as (c & opening & (C & <- & _ & Passes) & <- & Q).
  { apply honest_iff. split; [now apply Quorum|]. intros Bad. now apply (Lacks i). }
  apply (has_source h key _ Ideal Lacks x epoch Safe), verified_obtainable; auto.
  unfold passes in Passes. rewrite Q in Passes. now destruct (verifies _ _ _ _).
Qed.
End Authentic.

Lemma apart ks c terms m epoch name : serve all_rules ks c <> Served terms (Some (Tag m epoch (Bytes name))).
Proof. unfold serve. destruct (call_request c) as [| |? ? []]; now destruct (_ && _). Qed.

Lemma genuine m : exists h x, let ks := two_of_three TAE1 in
  no_ring_tag_forged ks [1] (fun _ => false) h /\ cover_decrypts ks [1] (fun _ => false) h m x.
Proof.
  set (x := CoverFresh (Fresh 7 [11; 12; 13] 9) 0).
  set (write := RingCall 2 1 7 false m false (fun _ => None) (RingEncrypt 1 [11; 12; 13] 12 9 0)).
  set (read := RingCall 2 1 7 true m false (fun _ => Some (RingTag m (1, x))) (RingDecrypt 1 x x)).
  exists [read; write], x. split.
  - split; [easy|]. intros key m' p Held [= <- <-]. right. right. exists write. do 2 eexists. repeat split; auto with datatypes.
  - exists 1, [1; 2]. repeat split; auto.
    + repeat constructor; simpl; lia.
    + intros i. simpl. tauto.
    + intros i [<-|[<-|[]]]; [easy|]. exists read, x. repeat split; auto with datatypes. now destruct m.
Qed.

Section Control.
Variable R : ring.
Add Ring control_laws : (ring_laws R).

Lemma repeated_rotation : one R <> zero R ->
  ~ key_hidden R (two_of_three TAE1) [1] (2, Cover (Bytes 0) 1 (CoverFresh (Bytes 0) 0) 0) ring_may_decrypt.
Proof.
  set (parent := CoverFresh (Bytes 0) 0). intros Proper H. apply Proper.
  destruct (H (zero R) (one R)) as (d & E). unfold masks_alike in E. specialize (E (fun _ _ => zero R)).
  assert (Own := E (fun _ => RingSteal 1 (2, Cover (Bytes 0) 1 parent 0)) 1).
  assert (Old := E (fun _ => RingSteal 2 (1, parent)) 1).
  assert (Step := E (fun _ => RingAsk (RingCall 2 2 7 false Lattice false (fun _ => Some (RingTag Lattice (1, parent))) (RingRotate 1 2 parent parent 0))) 1).
  clear H E. subst parent. cbv - [add sub zero one value] in Own, Old, Step.
  injection Own as K0 K1 Sum. injection Old as _ O2 _. injection Step as _ K2 _.
  rewrite <- K0, <- K1 in Sum. rewrite <- O2 in K2.
  match type of Sum with ?a = ?b => match type of K2 with ?c = ?e =>
    transitivity (sub R b e); [ring|rewrite <- Sum, <- K2; ring] end end.
Qed.
End Control.
