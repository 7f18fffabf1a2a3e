(* All results. Each proof is in lemmas/, which a reader can skip: Coq checks it, and this file
   does not import its names, so it cannot change what a statement means. *)

Require Import Tae.Secrecy Tae.Authenticity Tae.Correctness Tae.Covers Tae.Outvoting Tae.Keygen.
Require Tae.lemmas.Layout Tae.lemmas.Hiding Tae.lemmas.Origin Tae.lemmas.Opening Tae.lemmas.Attacks Tae.lemmas.Rings Tae.lemmas.Votes.
Require Tae.lemmas.Covering.
Require Tae.lemmas.Ceremony Tae.lemmas.CeremonyRuns.
Require Tae.Replacement Tae.lemmas.Confinement.
Require Tae.Dkg Tae.lemmas.Embedding.

(** * Security, for both suites, the modes sealed and layered, and every n, t and T *)

Theorem secrecy_theorem : forall (R : ring) (ks : keyset) (corrupt : list nat),
  threshold ks <= node_count ks -> length corrupt < threshold ks -> ring_fits R ks ->
  forall m : mode, secrecy all_rules R ks corrupt m.
Proof. exact Hiding.secrecy_holds. Qed.

Theorem revocation_theorem : forall (R : ring) (ks : keyset) (corrupt : list nat),
  threshold ks <= node_count ks -> length corrupt < threshold ks -> ring_fits R ks ->
  forall m : mode, revocation all_rules R ks corrupt m.
Proof. exact Hiding.revocation_holds. Qed.

Theorem authenticity_theorem : forall (ks : keyset) (corrupt : list nat) (stolen : nat -> bool) (m : mode),
  threshold ks <= node_count ks -> length corrupt < threshold ks ->
  authenticity all_rules ks corrupt stolen m.
Proof. auto using Origin.authenticity_holds. Qed.

(* Destroying the stolen epochs ends forgery: whatever opens later without an encryption had
   left them before. *)
Theorem destruction_theorem : forall ks corrupt stolen (before after : list call) (o : object) (x : identity),
  threshold ks <= node_count ks -> length corrupt < threshold ks ->
  let history := after ++ before in
  stolen_epochs_refused all_rules ks corrupt stolen after ->
  no_tag_forged all_rules ks corrupt stolen history -> opens all_rules ks corrupt stolen history o x ->
  (exists i, honest ks corrupt i = true /\ encrypted_at all_rules ks history o i) \/
  left_stolen_epoch all_rules ks corrupt stolen before o x.
Proof. intros. now apply Origin.destruction_ends_forgery. Qed.

(* If honest nodes have encrypted q objects, or rotated them out of stolen epochs, at most q
   different objects open. *)
Theorem one_more_theorem : forall ks corrupt stolen history (opened served : list object),
  threshold ks <= node_count ks -> length corrupt < threshold ks ->
  no_tag_forged all_rules ks corrupt stolen history ->
  (forall o i, honest ks corrupt i = true -> encrypted_at all_rules ks history o i -> In o served) ->
  (forall o x, In o opened -> left_stolen_epoch all_rules ks corrupt stolen history o x -> In o served) ->
  NoDup opened -> (forall o, In o opened -> exists x, opens all_rules ks corrupt stolen history o x) ->
  length opened <= length served.
Proof. intros. eapply Origin.one_more; eauto. Qed.

(* In TAE1, the corrupt nodes and those that served an object's encryption are at least t,
   however few are corrupt. *)
Theorem tae1_participation_theorem : forall ks corrupt stolen history (o : object) (x : identity) (participants : list nat),
  keyset_suite ks = TAE1 -> threshold ks <= node_count ks ->
  no_tag_forged all_rules ks corrupt stolen history -> opens all_rules ks corrupt stolen history o x ->
  ~ left_stolen_epoch all_rules ks corrupt stolen history o x ->
  (forall i, In i corrupt \/ encrypted_at all_rules ks history o i -> In i participants) ->
  threshold ks <= length participants.
Proof. intros. eapply Origin.tae1_participation; eauto. Qed.

(** * Honest objects open *)

Theorem correctness_theorem : forall (R : ring) (ks : keyset) (F : table R) (m : mode),
  correctness all_rules R ks F m.
Proof. exact Opening.correctness_holds. Qed.

(* Any t nodes of TAE1 can compute a mask. For TAE3 that is Lagrange interpolation, which is
   not proved here. *)
Theorem quorum_holds_every_key : forall ks quorum key,
  is_quorum ks quorum -> In key (all_keys ks) -> exists i, In i quorum /\ In key (held_keys ks i).
Proof. exact Layout.quorum_holds_every_key. Qed.

(** * The hypotheses can be met *)

Theorem some_ring_fits : exists R : ring, one R <> zero R /\ forall ks, ring_fits R ks.
Proof. exact Rings.some_ring_fits. Qed.

(* In the examples below, [1] makes node 1 corrupt, and this makes epoch 1 stolen. *)
Definition epoch_1 (epoch : nat) : bool := epoch =? 1.

Theorem some_object_opens : forall (s : suite) (m : mode), exists history o x,
  object_mode o = m /\
  stolen_epochs_refused all_rules (two_of_three s) [1] epoch_1 history /\
  no_tag_forged all_rules (two_of_three s) [1] epoch_1 history /\
  opens all_rules (two_of_three s) [1] epoch_1 history o x.
Proof. exact Attacks.genuine_object_opens. Qed.

(** * Controls: without any one rule, one of the same statements is false *)

Theorem secrecy_controls : forall R : ring, one R <> zero R -> forall (s : suite) (m : mode) (r : rule),
  In r [CheckOpening; HashOpenings; CheckRight; RotateForward; NewIdentity; HashSourceEpoch; HashParent; DifferenceOnly]
    \/ (r = SeparateSlots /\ m = Layered) ->
  ~ secrecy (without r) R (two_of_three s) [1] m.
Proof. exact Attacks.secrecy_control. Qed.

Theorem revocation_controls : forall R : ring, one R <> zero R -> forall (s : suite) (m : mode) (r : rule),
  In r [NewIdentity; HashSourceEpoch] \/ (r = HashLayer /\ m = Layered) ->
  ~ revocation (without r) R (two_of_three s) [1] m.
Proof. exact Attacks.revocation_control. Qed.

Theorem authenticity_controls : forall (s : suite) (m : mode) (r : rule),
  In r [HashClient; HashOpenings; HashCommitment; VerifyTags; TagBindsMode; TagBindsEpoch]
    \/ (r = HashFirst /\ m = Sealed) ->
  ~ authenticity (without r) (two_of_three s) [1] epoch_1 m.
Proof. exact Attacks.authenticity_control. Qed.

Theorem correctness_control : forall (R : ring) (F : table R) (s : suite),
  ~ correctness (without StayInEra) R (two_of_three s) F Layered.
Proof. exact Attacks.correctness_control. Qed.

(* The four controls leave out no rule. *)
Theorem every_rule_is_needed : forall (R : ring) (F : table R) (s : suite) (r : rule),
  one R <> zero R -> exists m : mode,
  ~ (secrecy (without r) R (two_of_three s) [1] m /\
     revocation (without r) R (two_of_three s) [1] m /\
     authenticity (without r) (two_of_three s) [1] epoch_1 m /\
     correctness (without r) R (two_of_three s) F m).
Proof. exact Attacks.every_rule_is_needed. Qed.

(** * Limits: with all rules, these conditions are needed *)

Theorem t_nodes_break_secrecy : forall R : ring, one R <> zero R -> forall (s : suite) (m : mode),
  ~ secrecy all_rules R (two_of_three s) [1; 2] m.
Proof. exact Attacks.t_corrupt_nodes. Qed.

(* Revocation fails against an adversary that may repeat the rotation. *)
Theorem repeated_rotation_breaks_revocation : forall R : ring, one R <> zero R -> forall (s : suite) (m : mode),
  exists item, item_mode item = m /\
  let x := new_identity all_rules 1 item in
  ~ contents_hidden all_rules R (two_of_three s) [1] (Tag m 2 x) (allowed_to_decrypt x).
Proof. exact Attacks.repeated_rotation. Qed.

(* While honest nodes rotate out of a stolen epoch, an object opens that no node has encrypted. *)
Theorem rotation_admits_forgery : forall (s : suite) (m : mode), exists history o x,
  object_mode o = m /\
  no_tag_forged all_rules (two_of_three s) [1] epoch_1 history /\
  opens all_rules (two_of_three s) [1] epoch_1 history o x /\
  forall i, ~ encrypted_at all_rules (two_of_three s) history o i.
Proof. exact Attacks.rotated_forgery_opens. Qed.

(** * The modes lattice and recrypt, for every n and t *)

(* With a fresh cover as the victim, this serves secrecy. With a rotated one, it serves revocation. *)
Theorem ring_key_theorem : forall (R : ring) (ks : keyset) (corrupt : list nat) (victim : place),
  keyset_suite ks = TAE1 -> threshold ks <= node_count ks -> length corrupt < threshold ks ->
  key_hidden_by_versions R ks corrupt victim (forbidden victim).
Proof. exact Covering.hides. Qed.

Theorem ring_seed_theorem : forall (ks : keyset) (victim : place), seeds_confined ks victim.
Proof. exact Covering.confined. Qed.

Theorem ring_authenticity_theorem : forall (ks : keyset) (corrupt : list nat) (stolen : nat -> bool),
  threshold ks <= node_count ks -> length corrupt < threshold ks -> first_authentic ks corrupt stolen.
Proof. exact Covering.authentic. Qed.

(* To the node of Node.v, a cover is Bytes. It issues no sealed or layered tag for those. *)
Theorem other_modes_tag_no_cover : forall ks c terms m epoch name,
  serve all_rules ks c <> Served terms (Some (Tag m epoch (Bytes name))).
Proof. exact Covering.apart. Qed.

(* The hypotheses of authenticity can be met. *)
Theorem some_cover_decrypts : forall m : ring_mode, exists h x,
  let ks := two_of_three TAE1 in
  no_ring_tag_forged ks [1] (fun _ => false) h /\ cover_decrypts ks [1] (fun _ => false) h m x.
Proof. exact Covering.genuine. Qed.

(* The control: an adversary that may decrypt nothing, but may repeat the rotation, gets the key. *)
Theorem ring_repeated_rotation_reveals : forall R : ring, one R <> zero R ->
  ~ key_hidden R (two_of_three TAE1) [1] (2, Cover (Bytes 0) 1 (CoverFresh (Bytes 0) 0) 0) ring_may_decrypt.
Proof. exact Covering.repeated_rotation. Qed.

(** * Outvoting under TAE1, for every n and t *)

Theorem no_honest_node_is_blamed : forall ks sent truth corrupt R, few_corrupt ks sent truth corrupt R ->
  forall i, ~ In i corrupt -> blamed ks sent R i = false.
Proof. exact Votes.honest_not_blamed. Qed.

(* Every key has a remaining holder, and each of those sent the true value. *)
Theorem accepted_is_right : forall ks sent truth corrupt R, few_corrupt ks sent truth corrupt R ->
  forall key, accepts ks sent R = true -> In key (all_keys ks) ->
  let used := holders ks (remaining ks sent R) key in
  used <> [] /\ forall i, In i used -> sent i key = truth key.
Proof. exact Votes.accepted_right. Qed.

Theorem honest_responses_decide : forall ks sent truth corrupt R, few_corrupt ks sent truth corrupt R ->
  2 * threshold ks - 1 <= length (except corrupt R) -> accepts ks sent R = true.
Proof. exact Votes.honest_decide. Qed.

Theorem enough_responses_decide : forall ks sent truth corrupt R, few_corrupt ks sent truth corrupt R ->
  3 * threshold ks - 2 <= length R -> accepts ks sent R = true.
Proof. exact Votes.enough_decide. Qed.

(* Each node beyond 2t-1 makes up for one that is corrupt or silent: one at 2 of 4, two at 3 of 7. *)
Theorem spare_nodes_fail_nothing : forall ks sent truth corrupt R, few_corrupt ks sent truth corrupt R ->
  forall silent, 2 * threshold ks - 1 + length corrupt + length silent <= node_count ks ->
  (forall i, In i (nodes ks) -> In i corrupt \/ In i silent \/ In i R) -> accepts ks sent R = true.
Proof. exact Votes.spares_decide. Qed.

(** * Controls of outvoting *)

Theorem a_corrupt_node_is_outvoted : remaining (tae1 2 4) (with_faults [(1, 0, 1)]) [1; 2; 3; 4] = [2; 3; 4].
Proof. reflexivity. Qed.

(* If t-1 votes were enough, nodes 1 and 2 would have node 3 blamed. *)
Theorem fewer_votes_blame_an_honest_node :
  outvoted (tae1 3 5) (with_faults [(1, 0, 1); (2, 0, 1)]) 2 [1; 2; 3; 4; 5] 3 = true.
Proof. reflexivity. Qed.

(* Among 2t-2 responses, node 1 is outvoted and the others agree, but of them only node 2 holds key 9. *)
Theorem fewer_responses_hide_a_wrong_value :
  let ks := tae1 3 7 in
  let sent := with_faults [(1, 0, 1); (2, 9, 1)] in
  remaining ks sent [1; 2; 3; 4] = [2; 3; 4] /\ agree ks sent [2; 3; 4] = true /\ holders ks [2; 3; 4] 9 = [2].
Proof. now vm_compute. Qed.

Theorem two_of_three_is_undecided : accepts (tae1 2 3) (with_faults [(1, 0, 1)]) [1; 2; 3] = false.
Proof. reflexivity. Qed.

(** * Key generation under TAE1, for every n and t, and any number of epochs, attempts and repairs

   Each theorem names the checks that it uses, and holds with or without the others. None uses
   CompareTranscripts or CompareChecks, and only the last uses the commitments. *)

Theorem agreement_theorem : forall on ks corrupt,
  threshold ks <= node_count ks -> length corrupt < threshold ks ->
  enforces on [AllSign; CheckRepair; OneNumber; AllAbandon; HolderStays; AbandonIsFinal] ->
  agreement on ks corrupt.
Proof. intros on ks corrupt T Few On. apply (Ceremony.agree on ks corrupt (fun _ => false)); auto; apply On; simpl; tauto. Qed.

Theorem key_secrecy_theorem : forall on ks corrupt stolen,
  enforces on [AllSign; CheckRepair; HashSet; RevealShared; GiveShared] -> key_secrecy on ks corrupt stolen.
Proof. intros on ks corrupt stolen On. apply Ceremony.secrecy; apply On; simpl; tauto. Qed.

Theorem early_key_secrecy_theorem : forall on ks corrupt stolen,
  enforces on [AllSign; CheckRepair; HashSet; RevealShared; GiveShared] -> early_key_secrecy on ks corrupt stolen.
Proof. intros on ks corrupt stolen On. apply Ceremony.early_secrecy; apply On; simpl; tauto. Qed.

Theorem no_last_mover_theorem : forall on ks corrupt stolen,
  enforces on [AllSign; CheckRepair; CommitsFirst; KeepCommits; OpenCommitment] -> no_last_mover on ks corrupt stolen.
Proof. intros on ks corrupt stolen On. apply Ceremony.fixed; apply On; simpl; tauto. Qed.

(** * The hypotheses of key generation can be met *)

(* Such a key is the one on which secrecy_theorem and authenticity_theorem rest. *)
Theorem honest_members_hold_a_hidden_key : forall ks corrupt i,
  threshold ks <= node_count ks -> length corrupt < threshold ks -> In i (honest_nodes ks corrupt) ->
  exists key, In key (held_keys ks i) /\ hidden ks corrupt key.
Proof. exact Ceremony.holds_hidden. Qed.

Theorem an_attempt_completes : forall ks corrupt a, exists h,
  valid all_checks ks corrupt h /\ forall i, In i (honest_nodes ks corrupt) -> exists cert keys, holds h i a cert keys.
Proof. intros. exists (CeremonyRuns.whole_run all_checks ks corrupt a 0). auto using CeremonyRuns.completes, CeremonyRuns.all_hold. Qed.

Theorem a_repair_completes : exists h cert keys,
  valid all_checks (two_of_three TAE1) [1] ((2, Attempt 1 1, Repair cert keys) :: h).
Proof. exact CeremonyRuns.repaired. Qed.

(** * Controls of key generation: without any one of these twelve checks, one of the goals is false *)

Theorem agreement_controls : forall c, In c [CheckRepair; AllSign; OneNumber; AllAbandon; HolderStays; AbandonIsFinal] ->
  ~ agreement (all_but [c]) (two_of_three TAE1) [1].
Proof. exact CeremonyRuns.agreement_control. Qed.

Theorem key_secrecy_controls : forall c, In c [HashSet; RevealShared; GiveShared] ->
  ~ key_secrecy (all_but [c]) (two_of_three TAE1) [1] (fun _ => false).
Proof. exact CeremonyRuns.secrecy_control. Qed.

Theorem no_last_mover_controls : forall c, In c [CommitsFirst; KeepCommits; OpenCommitment] ->
  ~ no_last_mover (all_but [c]) (two_of_three TAE1) [1] (fun _ => false).
Proof. exact CeremonyRuns.mover_control. Qed.

(** * A limit: the first epoch can have two valid certificates, of which honest members hold only one *)

Theorem two_certificates_exist : exists h cert cert',
  let ks := two_of_three TAE1 in
  valid all_checks ks [1] h /\ signed ks [1] h (Attempt 1 1) cert /\ signed ks [1] h (Attempt 1 2) cert'.
Proof. exact CeremonyRuns.two_certificates. Qed.

(** * Replacement under TAE1, for every t < n, and any number of replacements

   Replacement.v has the statements. It is not imported, since it uses some names of Keygen.v. *)

Theorem hidden_key_is_confined : forall ks corrupt exposed,
  threshold ks < node_count ks -> Replacement.hidden_key_confinement Replacement.every_check ks corrupt exposed.
Proof. exact Confinement.confines_hidden_key. Qed.

Theorem confinement_theorem : forall ks corrupt exposed,
  threshold ks < node_count ks -> length exposed < threshold ks ->
  Replacement.confinement Replacement.every_check ks corrupt exposed.
Proof. exact Confinement.confines. Qed.

Theorem newcomer_gets_every_key : forall ks exposed,
  2 * threshold ks - 1 <= node_count ks -> length exposed < threshold ks -> Replacement.keys_are_available ks exposed.
Proof. exact Confinement.available. Qed.

Theorem a_replacement_completes : Replacement.a_replacement_completes.
Proof. exact Confinement.completes. Qed.

Theorem two_indices_leak_every_key : Replacement.two_indices_leak_every_key.
Proof. exact Confinement.two_indices. Qed.

(* Without any one of the five checks, confinement_theorem is false at 2 of 4, with node 4 corrupt. *)
Theorem replacement_controls : forall c,
  ~ Replacement.confinement (Replacement.every_check_but c) Replacement.two_of_four (Replacement.only [4]) [4].
Proof. exact Confinement.control. Qed.

(** * Key generation, reshares and repair under TAE3, in every field, for any tree of attempts

   Dkg.v has the statements. It is not imported, since it uses some names of the other models. *)

Theorem interpolation : forall F : Dkg.field, @Dkg.interpolation F.
Proof. exact @Embedding.interpolate. Qed.

Theorem direction_is_polynomial : forall F : Dkg.field, @Dkg.direction_is_polynomial F.
Proof. exact @Embedding.direction_poly. Qed.

Theorem view_is_independent : forall F : Dkg.field, @Dkg.view_is_independent F.
Proof. exact @Embedding.view_stays. Qed.

Theorem shares_follow_the_key : forall F : Dkg.field, @Dkg.shares_follow_the_key F.
Proof. exact @Embedding.shares_move. Qed.

Theorem every_quorum_has_the_key : forall F : Dkg.field, @Dkg.every_quorum_has_the_key F.
Proof. exact @Embedding.combined_moves. Qed.

Theorem offset_is_known : forall F : Dkg.field, @Dkg.offset_is_known F.
Proof. exact @Embedding.offset. Qed.

Theorem reshare_keeps_the_key : forall F : Dkg.field, @Dkg.reshare_keeps_the_key F.
Proof. exact @Embedding.key_stays. Qed.

Theorem one_more_deal_reveals_a_share : forall F : Dkg.field, @Dkg.one_more_deal_reveals_a_share F.
Proof. exact @Embedding.opened_deal. Qed.

Theorem example_is_allowed : exists F : Dkg.field, @Dkg.example_is_allowed F.
Proof. exists Embedding.rationals. exact Embedding.example. Qed.

(** * Rotation under TAE3: which responses reveal only the difference of the masks, and two that reveal a mask *)

Theorem rotation_shows_one_difference : forall F : Dkg.field, @Dkg.rotation_shows_one_difference F.
Proof. exact @Embedding.one_difference. Qed.

Theorem rival_sharings_reveal_the_mask : forall F : Dkg.field, @Dkg.rival_sharings_reveal_the_mask F.
Proof. exact @Embedding.rivals. Qed.

Theorem recall_reveals_the_mask : forall F : Dkg.field, @Dkg.recall_reveals_the_mask F.
Proof. exact @Embedding.recall. Qed.
