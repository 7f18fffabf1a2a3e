(* Histories of key generation: an attempt that completes, and the attack behind each control. *)

Require Import Lia Tae.Keygen Tae.lemmas.Layout Tae.lemmas.Ceremony.

Section Runs.
Variables (on : ceremony_check -> bool) (ks : keyset) (corrupt : list nat).
Notation good := (honest_nodes ks corrupt).

(* A whole attempt, in which the corrupt members follow the protocol with the contribution x. *)
Definition parts_with (a : attempt) (x : nat) : by_sender :=
  fun j key => if member j good then contribution on a j key else Chosen x.
Definition cert_of (a : attempt) (parts : by_sender) : by_key := fun key => KeyCheck a key (keys_of ks a parts key).
Definition everyone (a : attempt) (s : step) : history := map (fun i => (i, a, s)) good.
Definition until_signed (a : attempt) (commits parts : by_sender) : history :=
  everyone a (Certify (cert_of a parts) (keys_of ks a parts)) ++ everyone a (Check commits parts) ++
  flat_map (fun to => everyone a (Reveal to)) (nodes ks) ++ everyone a (Store commits).
Definition completion (a : attempt) (parts : by_sender) : history :=
  everyone a (Complete (cert_of a parts) (keys_of ks a parts)).
Definition whole_run (a : attempt) (x : nat) : history :=
  let parts := parts_with a x in completion a parts ++ until_signed a (commitments a parts) parts.
End Runs.

Section Progress.
Variables (ks : keyset) (corrupt : list nat).
Notation good := (honest_nodes ks corrupt).

Lemma stage steps h : valid all_checks ks corrupt h ->
  (forall i a s p, In (i, a, s) steps -> incl h p -> incl p (steps ++ h) ->
     In i good /\ allowed all_checks ks corrupt p i a s) -> valid all_checks ks corrupt (steps ++ h).
Proof.
  intros V. induction steps as [|[[i a] s] steps IH]; auto. intros A. split.
  - apply IH. intros. apply A; simpl; auto using incl_tl.
  - apply A; simpl; auto using incl_tl, incl_refl, incl_appr.
Qed.

Lemma everyone_iff i a s b s' : In (i, a, s) (everyone ks corrupt b s') <-> In i good /\ a = b /\ s = s'.
Proof.
  unfold everyone. rewrite in_map_iff. split; [now intros (? & [= -> -> ->] & ?)|].
  intros (? & -> & ->). eauto.
Qed.

Lemma reveals_iff i a s b : In (i, a, s) (flat_map (fun to => everyone ks corrupt b (Reveal to)) (nodes ks)) <->
  In i good /\ a = b /\ exists to, In to (nodes ks) /\ s = Reveal to.
Proof. rewrite in_flat_map. setoid_rewrite everyone_iff. firstorder. Qed.

Ltac present I := apply I; rewrite ?in_app_iff, ?reveals_iff, ?everyone_iff; eauto 9.
Ltac absent I D := apply I in D; rewrite ?in_app_iff, ?reveals_iff, ?everyone_iff in D; simpl in D;
  decompose [and or ex] D; try easy; try congruence.

Lemma completes a x : valid all_checks ks corrupt (whole_run all_checks ks corrupt a x).
Proof.
  unfold whole_run, completion, until_signed. set (parts := parts_with _ _ _ _ _).
  assert (P : forall j key, In j good -> parts j key = contribution all_checks a j key).
  { intros j key J%member_In. unfold parts, parts_with. now rewrite J. }
  rewrite <- (app_nil_r (everyone _ _ _ (Store _))).
  repeat apply stage; [exact I|..]; intros i b s p;
    rewrite ?reveals_iff, ?everyone_iff; intros (G & -> & E) Lo Hi; (split; [exact G|]).
  - subst s. split; [intros; unfold commitments; now rewrite P|]. intros _ other D. absent Hi D.
  - destruct E as (to & _ & ->). intros _. eexists. present Lo.
  - subst s. split; [present Lo|]. intros key _ j _. repeat split; auto.
    right. apply good_iff in G as [N _]. present Lo.
  - subst s. split; [|split; [easy|]].
    + do 2 eexists. split; [present Lo|]. split; auto. intros j J. do 2 eexists. now split; [present Lo|].
    + intros b c k D _. left. absent Hi D. split; congruence.
  - subst s. split; [present Lo|]. split; [intros _ j J; eexists; present Lo|]. intros _ _ D. absent Hi D.
Qed.

Lemma all_hold a x i : In i good -> exists cert keys, holds (whole_run all_checks ks corrupt a x) i a cert keys.
Proof. intros G. do 2 eexists. left. apply in_or_app. left. apply everyone_iff. auto. Qed.
End Progress.

(* The attacks, at 2 of 3 with node 1 corrupt. Keys 0, 1 and 2 belong to {1,2}, {1,3} and {2,3}. *)
Definition ks := two_of_three TAE1.
Definition first := Attempt 1 1.
Definition retry := Attempt 1 2.
Notation parts := (parts_with all_checks ks [1]).
Notation run := (whole_run all_checks ks [1]).
Definition commits a x := commitments a (parts a x).
Definition keys a x := keys_of ks a (parts a x).
Definition cert a x := cert_of ks a (parts a x).
Definition sign a x := until_signed ks [1] a (commits a x) (parts a x).
Definition finish a x := completion ks [1] a (parts a x).
Definition abandon a := everyone ks [1] a Abandon.
Definition repair c k := (2, first, Repair c k) :: (3, first, Give 2 (keys first 0)) :: run first 0.
Definition planted : by_key := fun key => if key =? 0 then Chosen 0 else keys first 0 key.

(* `checked` verifies a given history, step by step. *)
Ltac unroll := cbv [whole_run sign finish abandon repair completion until_signed everyone tl];
  change (honest_nodes ks [1]) with [2; 3]; change (nodes ks) with [1; 2; 3]; cbn [map flat_map app].
Ltac find := (apply in_eq) + (apply in_cons; find).
Ltac cases H := lazymatch type of H with
  | In _ [] => destruct H
  | In ?x (?y :: _) => apply in_inv in H as [H|H]; [try discriminate H|cases H]
  | In _ _ => vm_compute in H; decompose sum H; clear H; try (exfalso; lia)
  end.
Ltac checked := lazymatch goal with
  | |- allowed _ _ _ _ _ _ _ => cbv [allowed signed matches holds did]; checked
  | |- holds _ _ _ _ _ => cbv [holds did]; unroll; checked
  | |- did _ _ _ _ => red; unroll; find
  | |- In (_, _, _) _ => find
  | |- In _ _ => vm_compute; tauto
  | |- _ /\ _ => split; checked
  | |- _ \/ _ => (left; checked) + (right; checked)
  | |- exists j : nat, _ => (exists 1; checked) + (exists 2; checked) + (exists 3; checked)
  | |- exists _, _ => eexists; checked
  | |- ~ _ => let H := fresh in intros [H|H]; solve [cases H]
  | |- forall j key : nat, _ => intros ? ?; checked
  | |- In (_, _, _) _ -> _ => let H := fresh in intros H; cases H; inversion H; subst; once checked
  | |- In _ _ -> _ => let H := fresh in intros H; cases H; subst; once checked
  | |- _ = _ -> _ => let H := fresh in intros H; first [discriminate H | checked]
  | |- forall _, _ => intro; checked
  | |- _ => reflexivity
  end.
Ltac history := unroll; repeat (split; [|split; once checked]); exact I.

(* Node 2 holds key 2, and the adversary computes it. *)
Ltac exposes on h := intros Goal; pose (p := parts_with on ks [1] first 0);
  apply (Goal h 2 first (cert_of ks first p) (keys_of ks first p) 2);
  [history|checked|reflexivity|checked|intros j [<-|[]]; cbn; lia|].

Lemma secrecy_control c : In c [HashSet; RevealShared; GiveShared] ->
  ~ key_secrecy (all_but [c]) ks [1] (fun _ => false).
Proof.
  intros [<-|[<-|[<-|[]]]].
  - (* The contributions to keys 0 and 1 are also those to key 2. *)
    exposes (all_but [HashSet]) (whole_run (all_but [HashSet]) ks [1] first 0). apply hashes_key. intros c [<-|[<-|[]]];
      [apply (sees_reveal (all_but [HashSet]) _ _ _ _ 2 first 1 0)|apply (sees_reveal (all_but [HashSet]) _ _ _ _ 3 first 1 1)]; checked.
  - exposes all_checks (run first 0). apply hashes_key. intros c [<-|[<-|[]]];
      [apply (sees_reveal (all_but [RevealShared]) _ _ _ _ 2 first 1 2)|apply (sees_reveal (all_but [RevealShared]) _ _ _ _ 3 first 1 2)]; checked.
  - exposes all_checks ((2, first, Give 1 (keys first 0)) :: run first 0). apply (sees_gift _ _ _ _ _ 2 first 1); checked.
Qed.

(* Node 2 holds one thing in attempt a, and node j another in attempt b. *)
Ltac splits h a j b c k := intros Goal;
  destruct (Goal h 2 a (cert a 0) (keys a 0) j b c k) as (Same & Cert & Keys); [history|checked|checked|reflexivity|].
Ltac twice h a b := splits h a 3 b (cert b 0) (keys b 0); discriminate.

Lemma agreement_control c : In c [CheckRepair; AllSign; OneNumber; AllAbandon; HolderStays; AbandonIsFinal] ->
  ~ agreement (all_but [c]) ks [1].
Proof.
  pose (forged := fun key => KeyCheck first key (planted key)).
  intros [<-|[<-|[<-|[<-|[<-|[<-|[]]]]]]].
  - splits (repair (cert first 0) planted) first 2 first (cert first 0) planted.
    assert (K : In 0 (held_keys ks 2)) by checked. discriminate (Keys 0 K K).
  - splits (repair forged planted) first 2 first forged planted.
    assert (K : In 0 (held_keys ks 2)) by checked. discriminate (Keys 0 K K).
  - twice (run (Attempt 2 2) 0 ++ run (Attempt 2 1) 0) (Attempt 2 1) (Attempt 2 2).
  - twice (run retry 0 ++ run first 0) first retry.
  - twice (run retry 0 ++ abandon first ++ run first 0) first retry.
  - twice (finish first 0 ++ run retry 0 ++ abandon first ++ sign first 0) first retry.
Qed.

(* After h, node 1 knows node 2's contribution to key 0, and still chooses its own. *)
Ltac chooses c h later := intros Goal; destruct (Goal h 2 first 0) as (k & Fixed);
  [history|checked|reflexivity|checked|apply (sees_reveal (all_but [c]) _ _ _ _ 2 first 1 0); checked|];
  assert (keys first 0 0 = k) by (apply (Fixed (later 0) (cert first 0)); [history|checked]);
  assert (keys first 1 0 = k) by (apply (Fixed (later 1) (cert first 1)); [history|checked]);
  subst k; discriminate.

Lemma mover_control c : In c [CommitsFirst; KeepCommits; OpenCommitment] ->
  ~ no_last_mover (all_but [c]) ks [1] (fun _ => false).
Proof.
  intros [<-|[<-|[<-|[]]]].
  - chooses CommitsFirst [(2, first, Reveal 1)] (run first).
  - chooses KeepCommits [(2, first, Reveal 1); (2, first, Store (commits first 0))] (run first).
  - chooses OpenCommitment [(2, first, Reveal 1); (2, first, Store (commits first 0))]
      (fun x => finish first x ++ until_signed ks [1] first (commits first 0) (parts first x)).
Qed.

Lemma repaired : exists h c k, valid all_checks ks [1] ((2, first, Repair c k) :: h).
Proof. exists (tl (repair (cert first 0) (keys first 0))), (cert first 0), (keys first 0). history. Qed.

Lemma two_certificates : exists h c c', valid all_checks ks [1] h /\ signed ks [1] h first c /\ signed ks [1] h retry c'.
Proof. exists (run retry 0 ++ abandon first ++ sign first 0), (cert first 0), (cert retry 0). split; [history|]. cbv [signed]. checked. Qed.
