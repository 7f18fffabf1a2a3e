(* Authenticity. Fix a key that no corrupt node holds. Every tag under it traces back, rotation
   by rotation, to an encryption that one of its holders served, or to a rotation that one
   served out of a stolen epoch. *)

Require Import Lia Tae.Authenticity Tae.lemmas.Layout.

Section Origin.
Variables (ks : keyset) (corrupt : list nat) (stolen : nat -> bool).

Section Key.
Variables (key : nat) (history : list call).
Hypothesis unknown : keyset_suite ks = TAE1 -> forall i, In i corrupt -> ~ In key (held_keys ks i).

Definition served o :=
  exists i, honest ks corrupt i = true /\ In key (tag_keys ks i) /\ encrypted_at all_rules ks history o i.

Definition carried m epoch x :=
  stolen epoch = true /\ exists i, honest ks corrupt i = true /\ rotated_at all_rules ks history m epoch x i.

Fixpoint rooted m x : Prop :=
  match x with
  | Fresh client openings w => served (Object m client openings w)
  | Moved first epoch parent => reader_accepts all_rules Sealed first parent /\ (carried m epoch parent \/ rooted m parent)
  | Relayered epoch parent _ => carried m epoch parent \/ rooted m parent
  | _ => False
  end.

Definition traced t := stolen (tag_epoch t) = true \/ rooted (tag_mode t) (tag_identity t).

Lemma rooted_first m first x : reader_accepts all_rules m first x -> rooted m x ->
  rooted m first \/ exists epoch y, In (epoch, y) (ancestors x) /\ reader_accepts all_rules m first y /\ carried m epoch y.
Proof.
  destruct m.
  - induction x; intros ([[epoch y]|] & E) H; cbn in E; try discriminate; try (left; now subst first).
    injection E as -> -> ->. cbn [ancestors In]. destruct H as [Accepts [H|H]]; [eauto 7|].
    destruct (IHx2 Accepts H) as [|(e & z & I & Rest)]; eauto 6.
  - intros (rotations & ->). induction rotations as [|[epoch w] rest IH]; auto. intros [H|H].
    + right. do 2 eexists. split; [now left|]. split; [now exists rest|exact H].
    + destruct (IH H) as [|(e & z & I & Rest)]; auto. right. exists e, z. split; [now right|exact Rest].
Qed.

Lemma verified i t tags : In key (tag_keys ks i) -> tags_verify all_rules ks i t tags = true -> tags key = Some t.
Proof.
  intros K V. apply (proj1 (forallb_forall _ _) V) in K. destruct t, (tags key) as [[]|]; [|easy].
  cbn in K. destruct (same_mode _ _), (same_identity _ _); cbn in K; rewrite ?andb_false_r in K; try easy.
  rewrite andb_true_r in K. apply Nat.eqb_eq in K. congruence.
Qed.

Lemma issued_traced c terms t : In c history -> honest ks corrupt (node c) = true -> In key (tag_keys ks (node c)) ->
  (forall shown, shown_tag c key = Some shown -> traced shown) ->
  serve all_rules ks c = Served terms (Some t) -> traced t.
Proof.
  intros C H K Shown Response. right. pose proof Response as E. unfold serve, shown_tag in E, Shown.
  destruct (call_request c) as [m epoch openings secret w|m epoch x tags|epoch new_epoch item tags] eqn:Request;
    destruct (_ && _) eqn:Checks in E; try discriminate; injection E as _ <-.
  - exists (node c). repeat split; auto. exists c, epoch, secret. repeat split; auto. congruence.
  - apply andb_prop in Checks as [_ Traced%verified%Shown]; auto.
    assert (Old : carried (item_mode item) epoch (old_identity all_rules item) \/ rooted (item_mode item) (old_identity all_rules item)).
    { destruct Traced as [S|R]; [left|now right]. split; [exact S|]. exists (node c). split; auto.
      exists c, new_epoch, item, tags. repeat split; auto. congruence. }
    destruct item as [first source|]; [split; [now exists source|]|]; exact Old.
Qed.

Lemma shown_traced calls : incl calls history -> no_tag_forged all_rules ks corrupt stolen calls ->
  forall c t, In c calls -> In key (tag_keys ks (node c)) -> shown_tag c key = Some t -> traced t.
Proof.
  induction calls as [|latest earlier IH]; [easy|].
  intros [_ Inside]%incl_cons_inv [Before Latest] c t [<-|C] K Shown; [|eauto].
  destruct (Latest _ _ K Shown) as [S|[(Suite & i & I & Holds)|(issuer & terms & I & H & Holds & Response)]].
  - now left.
  - now apply unknown in Holds.
  - apply (issued_traced issuer terms); eauto.
Qed.

Lemma opened_was_served o x : no_tag_forged all_rules ks corrupt stolen history ->
  (forall quorum, is_quorum ks quorum -> exists i, In i quorum /\ honest ks corrupt i = true /\ In key (tag_keys ks i)) ->
  opens all_rules ks corrupt stolen history o x -> served o \/ left_stolen_epoch all_rules ks corrupt stolen history o x.
Proof.
  intros Unforged Holder (epoch & quorum & Accepts & Safe & (i & I & H & K)%Holder & Decrypted).
  destruct (Decrypted i I H) as (c & tags & C & <- & Request & Response).
  unfold serve in Response. rewrite Request in Response. destruct (_ && _) eqn:Checks in Response; [|easy].
  apply andb_prop in Checks as [_ V%verified]; auto.
  destruct (shown_traced history (incl_refl _) Unforged c (Tag (object_mode o) epoch x) C K) as [S|Rooted].
  - unfold shown_tag. now rewrite Request.
  - cbn in S. congruence.
  - destruct (rooted_first _ _ _ Accepts Rooted) as [Served|(e & y & Ancestor & Version & S & j & Rotated)].
    + left. now destruct o.
    + right. exists e, y, j. auto.
Qed.
End Key.

Lemma tae1_served history o x key : keyset_suite ks = TAE1 ->
  In key (all_keys ks) -> (forall i, In i corrupt -> ~ In key (held_keys ks i)) ->
  no_tag_forged all_rules ks corrupt stolen history -> opens all_rules ks corrupt stolen history o x ->
  served key history o \/ left_stolen_epoch all_rules ks corrupt stolen history o x.
Proof.
  intros Suite K Lacks Unforged. apply opened_was_served; auto. intros quorum Q.
  destruct (quorum_holds_every_key ks quorum key Q K) as (i & I & Holds).
  exists i. unfold tag_keys. rewrite Suite, honest_iff. repeat split; auto; [now apply Q|].
  intros C. now apply (Lacks i).
Qed.

Hypothesis t_at_most_n : threshold ks <= node_count ks.

Lemma authenticity_holds m : length corrupt < threshold ks -> authenticity all_rules ks corrupt stolen m.
Proof.
  intros Few history o x _ Unforged Opens.
  enough (exists key, served key history o \/ left_stolen_epoch all_rules ks corrupt stolen history o x)
    as (key & [(i & H & _ & E)|Left]) by eauto.
  destruct (keyset_suite ks) eqn:Suite.
  - destruct (few_lack_a_key ks corrupt t_at_most_n Few) as (key & K & Lacks). exists key. now apply tae1_served.
  - exists 0. apply opened_was_served; auto; [congruence|]. intros quorum Q.
    destruct (quorum_has_honest ks corrupt quorum Q Few) as (i & I & H).
    exists i. unfold tag_keys. rewrite Suite. simpl. auto.
Qed.

Lemma destruction_ends_forgery before after o x : length corrupt < threshold ks ->
  stolen_epochs_refused all_rules ks corrupt stolen after ->
  no_tag_forged all_rules ks corrupt stolen (after ++ before) -> opens all_rules ks corrupt stolen (after ++ before) o x ->
  (exists i, honest ks corrupt i = true /\ encrypted_at all_rules ks (after ++ before) o i) \/
  left_stolen_epoch all_rules ks corrupt stolen before o x.
Proof.
  intros Few Refuses Unforged Opens. destruct (authenticity_holds _ Few _ o x eq_refl Unforged Opens) as [|Left]; auto.
  destruct Left as (epoch & y & i & Ancestor & Version & S & H & c & new_epoch & item & tags & [C|C]%in_app_or & Call).
  - destruct (Refuses (object_mode o) epoch y i S H). exists c, new_epoch, item, tags. auto.
  - right. exists epoch, y, i. repeat split; auto. exists c, new_epoch, item, tags. auto.
Qed.

Lemma one_more history (opened counted : list object) :
  length corrupt < threshold ks -> no_tag_forged all_rules ks corrupt stolen history ->
  (forall o i, honest ks corrupt i = true -> encrypted_at all_rules ks history o i -> In o counted) ->
  (forall o x, In o opened -> left_stolen_epoch all_rules ks corrupt stolen history o x -> In o counted) ->
  NoDup opened -> (forall o, In o opened -> exists x, opens all_rules ks corrupt stolen history o x) ->
  length opened <= length counted.
Proof.
  intros Few Unforged Encrypted Rotated Distinct Opens. apply NoDup_incl_length; auto. intros o I.
  destruct (Opens o I) as (x & O). destruct (authenticity_holds _ Few history o x eq_refl Unforged O) as [(i & H & E)|Left]; eauto.
Qed.

Lemma tae1_participation history o x (participants : list nat) : keyset_suite ks = TAE1 ->
  no_tag_forged all_rules ks corrupt stolen history -> opens all_rules ks corrupt stolen history o x ->
  ~ left_stolen_epoch all_rules ks corrupt stolen history o x ->
  (forall i, In i corrupt \/ encrypted_at all_rules ks history o i -> In i participants) ->
  threshold ks <= length participants.
Proof.
  intros Suite Unforged Opens Clean All. apply Nat.nlt_ge. intros Few.
  destruct (few_lack_a_key ks participants t_at_most_n Few) as (key & K & Lacks).
  destruct (tae1_served history o x key) as [(i & _ & Holds & E)|Left]; auto.
  unfold tag_keys in Holds. rewrite Suite in Holds. apply (Lacks i); auto.
Qed.

End Origin.
