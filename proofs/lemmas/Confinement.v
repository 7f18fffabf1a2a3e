(* The statements of Replacement.v, and the attack behind each of its controls. *)

Require Import Lia Tae.Replacement Tae.lemmas.Layout.

Lemma subsets_shape l : NoDup l -> forall size D, In D (subsets l size) -> length D = size /\ NoDup D /\ incl D l.
Proof.
  induction 1 as [|a l New _ IH]; intros [|size] D I; simpl in I; try tauto;
    try (destruct I as [<-|[]]; repeat split; [constructor|easy]).
  apply in_app_or in I as [(rest & <- & (L & N & Sub)%IH)%in_map_iff|(L & N & Sub)%IH].
  - repeat split; [simpl; lia|constructor; auto|]. auto with datatypes.
  - auto with datatypes.
Qed.

(* A key has n-t+1 holders, so no n-t indices include them all. *)
Lemma holder_outside ks key set : In key (all_keys ks) -> length set <= node_count ks - threshold ks ->
  exists i, holder ks i key /\ ~ In i set.
Proof.
  intros [_ K]%in_seq Few. simpl in K.
  destruct (subsets_shape _ (seq_NoDup _ _) _ _ (nth_In (key_holders ks) [] K)) as (L & N & Sub).
  destruct (existsb (fun i => negb (member i set)) (nth key (key_holders ks) [])) eqn:E.
  - apply existsb_exists in E as (i & I & Out). exists i. unfold holder. rewrite held_iff, <- (member_In i set).
    repeat split; auto. now destruct (member i set).
  - enough (length (nth key (key_holders ks) []) <= length set) by lia.
    apply NoDup_incl_length; auto. intros i I. apply member_In, not_false_is_true. intros Out.
    apply not_true_iff_false in E. apply E, existsb_exists. exists i. now rewrite Out.
Qed.

Section Proofs.
Variables (ks : keyset) (corrupt : nat -> bool).

Lemma was_allowed h p s : valid every_check ks corrupt h -> In (p, s) h ->
  exists earlier, incl earlier h /\ length earlier < length h /\
    valid every_check ks corrupt earlier /\ allowed every_check ks corrupt earlier p s.
Proof.
  induction h as [|[q r] h IH]; [easy|]. intros (V & _ & A) [[= -> ->]|I].
  - exists h. auto with datatypes.
  - destruct (IH V I) as (e & Sub & L & Rest). exists e. simpl. auto with datatypes.
Qed.

Variables (g : generation) (key : nat) (whole : history).
Hypothesis spare : threshold ks < node_count ks.
Hypothesis a_key : In key (all_keys ks).
Hypothesis honest_holders : forall p c i, In (p, Use c) whole -> origin c = g -> holder ks i key -> corrupt (members c i) = false.

(* Each replacement has an honest signer that is not its newcomer, and used an earlier certificate. *)
Lemma origin_in_use bound : forall h p c, length h <= bound -> incl h whole -> valid every_check ks corrupt h ->
  In (p, Use c) h -> origin c = g -> exists q, In (q, Use (Original g)) whole.
Proof.
  induction bound as [|bound IH]; intros h p c L Sub V U O; [destruct h; [easy|simpl in L; lia]|].
  destruct c as [g'|g' m index]; simpl in O; subst g'; [eauto|].
  destruct (was_allowed _ _ _ V U) as (h1 & Sub1 & L1 & V1 & Signed).
  assert (Signs : forall i, holder ks i key -> exists h2, incl h2 h1 /\ length h2 < length h1 /\
    valid every_check ks corrupt h2 /\ allowed every_check ks corrupt h2 (m i) (Sign (Replaced g m index))).
  { intros i H. apply was_allowed, (Signed eq_refl i); [auto|apply H|]. now apply (honest_holders p); auto. }
  assert (exists i, holder ks i key /\ m i <> m index) as (i & H & Stays).
  { destruct (holder_outside ks key [] a_key) as (i & Hi & _); [simpl; lia|].
    destruct (holder_outside ks key [i] a_key) as (j & Hj & Other); [simpl; lia|].
    destruct (Signs i Hi) as (h2 & _ & _ & _ & Unique & _).
    destruct (Nat.eq_dec (m i) (m index)) as [E|]; [|eauto]. exists j. split; auto.
    intros E'. apply Other. left. apply Unique; [auto|apply Hi|apply Hj|congruence]. }
  destruct (Signs i H) as (h2 & Sub2 & L2 & V2 & _ & Holds).
  destruct (Holds eq_refl) as [|(base & U2 & O2)]; [easy|].
  apply (IH h2 (m i) base); auto; [lia|]. intros x X. auto.
Qed.

Lemma hidden p c : valid every_check ks corrupt whole -> In (p, Use c) whole -> origin c = g -> stays_hidden ks corrupt whole g key.
Proof.
  intros V U O. split.
  - destruct (origin_in_use _ whole p c (le_n _) (incl_refl _) V U O) as (q & First).
    destruct (was_allowed _ _ _ V First) as (h & Sub & _ & _ & Signed). intros i H.
    assert (Honest := honest_holders _ _ _ First eq_refl H). split; auto. apply Sub, (Signed eq_refl i); [apply H|auto].
  - intros q d asker G D. destruct (was_allowed _ _ _ V G) as (h & Sub & _ & _ & Held & Named).
    destruct (Named eq_refl) as (i & H & <-). apply (honest_holders q); auto.
Qed.
End Proofs.

Lemma confines : forall ks corrupt exposed,
  threshold ks < node_count ks -> length exposed < threshold ks -> confinement every_check ks corrupt exposed.
Proof.
  intros ks corrupt exposed Spare Few. destruct (few_lack_a_key ks exposed) as (key & K & Lacks); [lia|auto|].
  exists key. split; auto. intros h p c V U Confined. apply (hidden ks corrupt _ key h Spare K) with p c; auto.
  intros q d i Used O [N H]. apply not_true_is_false. intros Bad. apply (Lacks i); eauto.
Qed.

Lemma available ks exposed :
  2 * threshold ks - 1 <= node_count ks -> length exposed < threshold ks -> keys_are_available ks exposed.
Proof. intros N Few key K. apply holder_outside; auto. lia. Qed.

Definition all_take (signers : list nat) (c : certificate) : history :=
  map (fun p => (p, Use c)) signers ++ map (fun p => (p, Sign c)) signers.
Definition started : history := all_take [1; 2; 3] (Original first).
Definition fifth : certificate := replace 4 5.
Definition second : certificate := replace 2 6.

Ltac cases := repeat match goal with
  | H : In _ _ |- _ => progress simpl in H
  | H : _ \/ _ |- _ => destruct H
  | H : False |- _ => destruct H
  | H : (_, _) = (_, _) |- _ => inversion H; clear H
  end; subst.
Ltac pick := simpl; tauto.
Ltac step := simpl; try easy; intros; cases; try easy; try pick.
Ltac is_valid := repeat split; step;
  try (right; exists (Original first); split; pick).
Ltac is_confined := intros ? ? ? ? _ ? ?; cases; try easy; pick.

Lemma completes : a_replacement_completes.
Proof.
  exists ((1, Give fifth 5 1) :: all_take [1; 2; 3; 5] fifth ++ started). split; [|split; [is_confined|pick]].
  is_valid. exists 4. repeat split; vm_compute; tauto.
Qed.

Lemma two_indices : two_indices_leak_every_key.
Proof.
  exists ((1, Give second 6 0) :: all_take [1; 3] second ++ started). split; [|split; [pick|]].
  - is_valid. exists 2. repeat split; vm_compute; tauto.
  - intros key K [Made Given]. cases; [now specialize (Given 1 second 6 (or_introl eq_refl) eq_refl)|..];
      (destruct (Made 4) as [? _]; [split; vm_compute; tauto|easy]).
Qed.

(* In the first three attacks, nobody has generated the keys. *)
Definition alone : certificate := Replaced first (fun _ => 5) 4.
Definition attack (r : replacement_check) (key : nat) : history :=
  match r with
  | AllSign => [(5, Use fifth)]
  | Distinct => all_take [5] alone
  | StayerHolds => all_take [1; 2; 3; 5] fifth
  | GiverHolds => (1, Give (Replaced first (fun _ => 4) 4) 4 key) :: started
  | AskerHolds => (1, Give (Original first) 4 key) :: started
  end.

Lemma control : forall r, ~ confinement (every_check_but r) two_of_four (only [4]) [4].
Proof.
  intros r (key & K & Hidden). destruct (holder_outside two_of_four key [] K) as (i & H & _); [simpl; lia|].
  assert (stays_hidden two_of_four (only [4]) (attack r key) first key) as [Made Given].
  { destruct r; [apply (Hidden _ 5 fifth)|apply (Hidden _ 5 alone)|apply (Hidden _ 5 fifth)|
      apply (Hidden _ 1 (Original first))..]; try pick; try is_confined; clear K Hidden; is_valid; eauto. }
  destruct (Made i H) as [_ Signed]. clear K Hidden Made H.
  destruct r; [cases..|now specialize (Given 1 _ 4 (or_introl eq_refl) eq_refl)|now specialize (Given 1 _ 4 (or_introl eq_refl) eq_refl)].
Qed.

Lemma confines_hidden_key ks corrupt exposed : threshold ks < node_count ks -> hidden_key_confinement every_check ks corrupt exposed.
Proof.
  intros T key K Lacks h p c V U Confined. eapply hidden; eauto.
  intros q d i D O [N H]. apply not_true_is_false. intros Bad. eapply Lacks; eauto.
Qed.
