(* The goals of key generation. Every honest member signs what any of them holds, so each held key
   comes from its holder's own step Check. *)

Require Import Lia Tae.Keygen Tae.lemmas.Layout.

Section Safety.
Variables (on : ceremony_check -> bool) (ks : keyset) (corrupt : list nat) (stolen : attempt -> bool).
Notation valid := (valid on ks corrupt).
Notation good := (honest_nodes ks corrupt).
Notation knows := (knows on ks corrupt stolen).
Notation hidden := (hidden ks corrupt).

Lemma good_iff i : In i good <-> In i (nodes ks) /\ ~ In i corrupt.
Proof. unfold honest_nodes. rewrite filter_In, honest_iff. tauto. Qed.

Lemma holders_iff j key : In j (holders_of ks key) <-> In j (nodes ks) /\ In key (held_keys ks j).
Proof. unfold holders_of. now rewrite filter_In, member_In. Qed.

Lemma own_key i key : In i good -> In key (held_keys ks i) -> In i (holders_of ks key).
Proof. rewrite good_iff, holders_iff. tauto. Qed.

Lemma hidden_good j key : hidden key -> In j (holders_of ks key) -> In j good.
Proof. intros H [N K]%holders_iff. apply good_iff. split; auto. intros C. exact (H j C K). Qed.

Lemma why h i a s : valid h -> did h i a s ->
  In i good /\ exists p, incl p h /\ allowed on ks corrupt p i a s.
Proof.
  induction h as [|[[j b] s'] h IH]; [easy|]. intros (V & G & A) [[= -> -> ->]|D].
  - split; auto. exists h. auto using incl_tl, incl_refl.
  - destruct (IH V D) as (? & p & ? & ?). split; auto. exists p. auto using incl_tl.
Qed.

Lemma subset_with p i l : In i l -> p i = true -> forall size, S size <= length (filter p l) ->
  exists D, In D (subsets l (S size)) /\ In i D /\ forall j, In j D -> p j = true.
Proof.
  induction l as [|b l IH]; [easy|]. intros [->|I] P size H; simpl in *.
  - rewrite P in H. destruct (subset_inside p l size) as (D & ? & ?); [simpl in H; lia|].
    exists (i :: D). repeat split; simpl; auto using in_or_app, in_map. intros j [<-|]; auto.
  - assert (1 <= length (filter p l)).
    { assert (F : In i (filter p l)) by now apply filter_In. destruct (filter p l); simpl in *; [easy|lia]. }
    destruct (le_lt_dec (S size) (length (filter p l))) as [L|L].
    + destruct (IH I P size L) as (D & ? & ?). exists D. auto using in_or_app.
    + destruct (p b) eqn:B; simpl in H; [|lia]. destruct size; [lia|].
      destruct (IH I P size) as (D & ? & ? & ?); [lia|].
      exists (b :: D). repeat split; simpl; auto using in_or_app, in_map. intros j [<-|]; auto.
Qed.

Lemma holds_hidden i : threshold ks <= node_count ks -> length corrupt < threshold ks ->
  In i good -> exists key, In key (held_keys ks i) /\ hidden key.
Proof.
  intros T Few [N C]%good_iff. pose proof (members_at_most ks corrupt) as M.
  pose proof (filter_split (fun i => member i corrupt) (nodes ks)) as L.
  unfold nodes in L at 3. rewrite seq_length in L.
  destruct (subset_with (fun i => negb (member i corrupt)) i (nodes ks) N) with (size := node_count ks - threshold ks)
    as (D & I & Has & P); [now rewrite negb_true_iff, <- not_true_iff_false, member_In|lia|].
  rewrite <- Nat.add_1_r in I. fold (key_holders ks) in I. apply (In_nth _ _ []) in I as (key & K & <-).
  exists key. split; [now apply held_iff|]. intros j S%member_In [_ H%P]%held_iff. now rewrite S in H.
Qed.

Hypothesis (Sign : on AllSign = true) (Rep : on CheckRepair = true).

Lemma certified h i a cert keys : valid h -> did h i a (Certify cert keys) -> matches ks a i cert keys.
Proof. intros V D. now destruct (why _ _ _ _ V D) as (_ & p & _ & _ & M & _). Qed.

Lemma held h i a cert keys : valid h -> holds h i a cert keys ->
  In i good /\ signed ks corrupt h a cert /\ matches ks a i cert keys.
Proof.
  intros V [D|D]; destruct (why _ _ _ _ V D) as (G & p & I & A); simpl in A;
    (assert (S : signed ks corrupt p a cert) by tauto); repeat split; auto.
  1,3: intros j J; destruct (S j J) as (k & ?); exists k; now apply I.
  - eapply certified; eauto. now apply I.
  - tauto.
Qed.

(* Whatever a member holds, after a repair too, it has computed in its own step Check. *)
Lemma origin h i a cert keys key : valid h -> holds h i a cert keys -> In key (held_keys ks i) ->
  exists commits parts, did h i a (Check commits parts) /\ keys key = keys_of ks a parts key.
Proof.
  intros V H K. destruct (held _ _ _ _ _ V H) as (G & S & M). destruct (S i G) as (own & D).
  destruct (why _ _ _ _ V D) as (_ & p & I & (commits & parts & C & -> & _) & M' & _).
  exists commits, parts. split; [now apply I|]. specialize (M key K). specialize (M' key K). congruence.
Qed.

Lemma gift h i a to keys key : valid h -> did h i a (Give to keys) -> In key (held_keys ks i) ->
  exists parts, keys key = keys_of ks a parts key.
Proof.
  intros V D K. destruct (why _ _ _ _ V D) as (_ & p & I & cert & H).
  destruct (origin h i a cert keys key) as (_ & parts & _ & E); eauto. destruct H; [left|right]; now apply I.
Qed.

Ltac no_gift V := match goal with D : did _ _ _ (Give _ _), K : In _ (held_keys _ _) |- _ =>
  let E := fresh "E" in destruct (gift _ _ _ _ _ _ V D K) as (? & E); unfold keys_of in E end.

Lemma seed_unknown h a i : valid h -> In i good -> stolen a = false -> ~ knows h (Seed a i).
Proof.
  intros V [_ C]%good_iff S K. inversion K; [intuition congruence|]. no_gift V. congruence.
Qed.

Lemma leak h a i key : valid h -> In i good -> stolen a = false -> knows h (contribution on a i key) ->
  exists to, did h i a (Reveal to) /\ In to corrupt /\
    (on HashSet = true -> on RevealShared = true -> In key (held_keys ks to)).
Proof.
  intros V G S K. inversion K; subst.
  - eexists. repeat split; eauto. intros HS RS. rewrite HS in *. replace key with key0 by congruence. auto.
  - no_gift V. unfold contribution in *. congruence.
  - now destruct (seed_unknown h a i).
Qed.

Lemma early_secrecy : on HashSet = true -> on RevealShared = true -> on GiveShared = true ->
  early_key_secrecy on ks corrupt stolen.
Proof.
  intros HS RS GS h i a commits parts key V D S K Hid.
  destruct (why _ _ _ _ V D) as (G & p & _ & _ & A).
  assert (E : keys_of ks a parts key = keys_of ks a (contribution on a) key).
  { unfold keys_of. f_equal. apply map_ext_in. intros j J. apply (A key K j J). eauto using hidden_good. }
  split; auto. rewrite E. intros Kn. inversion Kn as [| | | | |j b to given key' D' C K' Sh Eq| | |? ? ? All|].
  - destruct (gift _ _ _ _ _ _ V D' K') as (? & E'). unfold keys_of in *.
    apply (Hid to C). replace key with key' by congruence. auto.
  - destruct (leak h a i key) as (to & _ & C & Sh); auto; [|now apply (Hid to C), Sh].
    apply All, (in_map (fun j => contribution on a j key)), own_key; auto.
Qed.

Lemma secrecy : on HashSet = true -> on RevealShared = true -> on GiveShared = true ->
  key_secrecy on ks corrupt stolen.
Proof.
  intros HS RS GS h i a cert keys key V H S K Hid.
  destruct (origin _ _ _ _ _ _ V H K) as (commits & parts & D & ->). now apply (early_secrecy HS RS GS h i a commits).
Qed.

Lemma one_store h i a c c' : on KeepCommits = true -> valid h ->
  did h i a (Store c) -> did h i a (Store c') -> c = c'.
Proof.
  intros On. induction h as [|[[j b] s] h IH]; [easy|].
  intros (V & _ & A) [E|D] [E'|D']; auto; try congruence.
  - injection E as -> -> ->. symmetry. now apply A.
  - injection E' as -> -> ->. now apply A.
Qed.

Lemma fixed : on CommitsFirst = true -> on KeepCommits = true -> on OpenCommitment = true ->
  no_last_mover on ks corrupt stolen.
Proof.
  intros First Keep Open h i a key V G S K Kn. destruct (leak _ _ _ _ V G S Kn) as (to & D & _).
  destruct (why _ _ _ _ V D) as (_ & p & I & A). destruct (A First) as (commits & St%I).
  exists (keys_of ks a (fun j k => match commits j k with Commitment _ _ _ c => c | c => c end) key).
  intros later cert keys V' H. destruct (origin _ _ _ _ _ _ V' H K) as (commits' & parts & C & ->).
  destruct (why _ _ _ _ V' C) as (_ & q & I' & St'%I' & Opens).
  rewrite (one_store (later ++ h) i a commits commits'); auto; [|apply in_or_app; auto].
  unfold keys_of. f_equal. apply map_ext_in. intros j J. now rewrite (proj2 (Opens key K j J) Open).
Qed.

Hypothesis (T : threshold ks <= node_count ks) (Few : length corrupt < threshold ks).
Hypothesis (One : on OneNumber = true) (All : on AllAbandon = true).
Hypothesis (Stays : on HolderStays = true) (Final : on AbandonIsFinal = true).

(* If anybody holds an attempt at the first epoch, some honest holder has not abandoned it. *)
Lemma anchor h a : valid h -> epoch a = 1 -> (exists i cert keys, holds h i a cert keys) ->
  exists j cert keys, holds h j a cert keys /\ ~ did h j a Abandon.
Proof.
  induction h as [|[[m b] s] h IH]; intros V First (i & cert & keys & H); [now destruct H|].
  destruct V as (V & G & A).
  assert (Old : (exists i cert keys, holds h i a cert keys) ->
    exists j cert keys, holds ((m, b, s) :: h) j a cert keys /\ ~ did ((m, b, s) :: h) j a Abandon).
  { intros (j & c & k & Hj & N)%(IH V First). exists j, c, k. split; [unfold holds, did in *; simpl; tauto|].
    intros [[= -> -> ->]|]; auto. exact (A Stays c k Hj). }
  destruct H as [[[= -> -> ->]|D]|[[= -> -> ->]|D]]; try (apply Old; exists i, cert, keys; red; tauto).
  - assert (Dec : did h i a Abandon \/ ~ did h i a Abandon).
    { clear. induction h as [|[[j [e n]] s] h IH]; unfold did in *; simpl; [tauto|]. destruct a as [e' n'].
      destruct (Nat.eq_dec j i), (Nat.eq_dec e e'), (Nat.eq_dec n n'), IH; try tauto;
        try (right; intuition congruence). subst. destruct s; try tauto; right; intuition congruence. }
    destruct Dec; [now apply Old, A|]. exists i, cert, keys. split; [left; now left|]. now intros [|].
  - destruct (holds_hidden i T Few G) as (key & K & Hid). destruct A as (_ & _ & From).
    destruct (From key K) as (j & [_ J]%holders_iff & [C|(given & D & _)]); [now destruct (Hid j C)|].
    destruct (why _ _ _ _ V D) as (_ & p & I & c & Hj). apply Old. exists j, c, given.
    destruct Hj; [left|right]; now apply I.
Qed.

Lemma two_signatures h i a c k b c' k' : valid h ->
  did h i a (Certify c k) -> did h i b (Certify c' k') -> epoch a = epoch b ->
  (a = b /\ c = c') \/
  exists dead, (dead = a \/ dead = b) /\ epoch dead = 1 /\ forall j, In j good -> did h j dead Abandon.
Proof.
  induction h as [|[[j d] s] h IH]; [easy|]. intros (V & _ & A) [E|D] [E'|D'] Same.
  - left. split; congruence.
  - injection E as -> -> ->. destruct A as (_ & _ & A). destruct (A _ _ _ D') as [[]|[F Ab]]; auto.
    right. exists b. rewrite <- Same. repeat split; auto. right. apply Ab; auto.
  - injection E' as -> -> ->. destruct A as (_ & _ & A). destruct (A _ _ _ D) as [|[F Ab]]; auto.
    right. exists a. rewrite Same. repeat split; auto. right. apply Ab; auto.
  - destruct (IH V D D' Same) as [|(dead & ? & ? & Ab)]; auto.
    right. exists dead. repeat split; auto. right. now apply Ab.
Qed.

Lemma agree : agreement on ks corrupt.
Proof.
  intros h i a c k j b c' k' V Hi Hj Same.
  destruct (held _ _ _ _ _ V Hi) as (G & S & M), (held _ _ _ _ _ V Hj) as (_ & S' & M').
  destruct (S i G) as (? & D), (S' i G) as (? & D').
  destruct (two_signatures _ _ _ _ _ _ _ _ V D D' Same) as [[<- <-]|(dead & Which & First & Ab)].
  - repeat split. intros key K%M K'%M'. congruence.
  - destruct (anchor h dead V First) as (m & ? & ? & Hm & []); [destruct Which; subst; eauto|].
    apply Ab, (held _ _ _ _ _ V Hm).
Qed.
End Safety.
