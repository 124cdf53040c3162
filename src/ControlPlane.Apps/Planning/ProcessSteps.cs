using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Deployments;
using ControlPlane.Api.Kinds.Events;
using ControlPlane.Api.Kinds.Ingresses;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Api.Views;
using ControlPlane.Apps.Releases;
using ControlPlane.Apps.Settings;
using ControlPlane.Apps.Versions;
using ControlPlane.Controllers.Runtime.Operations;
using static ControlPlane.Apps.Planning.AppSteps;
using static ControlPlane.Controllers.Runtime.Operations.Steps;

namespace ControlPlane.Apps.Planning;

/// <summary>Replaces the pods of the long-running processes, and waits until the new ones are ready.</summary>
internal static class ProcessSteps
{
    // The pods of one rollout agree with its template in these.
    private static readonly string[] IdentifyingAnnotations =
        [AppVersion.VersionAnnotation, AppVersion.RestartAnnotation, StartupRequest.Annotation];

    public static OperationStep? RollOutWorkers(AppWorld world) =>
        CreateRoute(world) ?? RollOut(world, process => process != Procfile.Web);

    public static OperationStep? RollOutWeb(AppWorld world) => RollOut(world, process => process == Procfile.Web);

    /// <exception cref="UserException">The version lacks one of the processes.</exception>
    public static void RequireKnown(AppVersion version, IEnumerable<string> processes)
    {
        if (processes.Except(version.LongRunning).FirstOrDefault() is not { } unknown) return;
        var known = string.Join(", ", version.LongRunning);
        throw new UserException($"there is no process \"{unknown}\"; use one of: {known}");
    }

    /// <summary>Returns the step that gives up on a pod that will not become ready, or null.</summary>
    public static OperationStep? FailureOf(Pod pod, string process, string hint = "")
    {
        if (ProcessState.FailureOf(pod, process) is not { } failure) return null;
        var cause = ProcessState.ExitCodeOf(pod, process) is null ? AppCause.CannotStart : AppCause.ProcessExited;
        return GiveUp(cause, $"{process} failed: {failure}{hint}", process, pod);
    }

    public static string NoPodIn(AppWorld world) =>
        $"it has no pod; `controlplane get events -n {world.Namespace}` shows why";

    // Early, so that the proxy starts meanwhile. The hosts of an existing Ingress change only after the commit.
    private static OperationStep? CreateRoute(AppWorld world)
    {
        if (!world.Target.HasWeb || world.Request.Action == AppAction.Restart) return null;
        if (world.FindOwn(Service.Resource, world.Name) is null)
        {
            return Create(Service.Resource, Mark(world, world.Target.ServiceOf(null)));
        }

        if (world.Ingress is not null) return null;
        var rules = SavedAccessRules.In(world.Snapshot.Find(Secret.Resource, SavedAccessRules.SecretOf(world.Name)));
        var stored = world.FindOwn(Secret.Resource, SavedAccessRules.PasswordSecretOf(world.Name))?.Copy();
        var passwords = rules.Passwords is null ? null
            : Put(Secret.Resource, SavedAccessRules.PasswordSecretWith(world.Name, stored, rules.Passwords));
        var note = $"Applied the saved access rules of the Secret {SavedAccessRules.SecretOf(world.Name)}";
        var ingress = Mark(world, rules.AddTo(world.Target.IngressOf(null)));
        return All(passwords, Create(IngressView.Resource, ingress), rules.IsEmpty ? null : Note(note));
    }

    // All are written first, so that they start in parallel.
    private static OperationStep? RollOut(AppWorld world, Func<string, bool> isOfStage)
    {
        var chosen = world.Request.Processes.IsEmpty ? world.Target.LongRunning : world.Request.Processes.Distinct();
        var processes = chosen.Where(isOfStage).Except(world.Operation.Ready).ToList();
        return processes.FirstStep(process => Replace(world, process))
            ?? processes.FirstStep(process => Follow(world, process));
    }

    private static OperationStep? Replace(AppWorld world, string process)
    {
        var name = world.Target.NameOf(process);
        var stored = world.DeploymentOf(process);
        if (world.HasWritten(stored)) return null;
        var wanted = world.Request.Action == AppAction.Restart ? Restarted(world, process, stored)
            : world.Target.DeploymentOf(process, stored?.Copy());

        // The status must have the way back before the Deployment changes.
        var replicas = stored.Number("spec", "replicas");
        var replaced = new AppReplacedProcess
        {
            Name = process,
            Revision = stored is null ? null : stored.Annotation(Revisions.Revision) ?? "0",
            Replicas = replicas == wanted.Number("spec", "replicas") ? null : replicas,
            WasAvailable = stored.Number("status", "availableReplicas") > 0,
        };
        var recorded = world.Operation.Replaced.FirstOrDefault(one => one.Name == process);
        if (recorded is null) return Amend(operation => operation with { Replaced = operation.Replaced.Add(replaced) });
        if (recorded.IsWritten == true)
        {
            return GiveUp(AppCause.Replaced, $"{process} failed: deployment/{name} was deleted or replaced");
        }

        if (recorded != replaced) return Record(replaced);
        return All(
            Put(Deployment.Resource, Mark(world, wanted).OwnedBy(world.App)),
            Record(replaced with { IsWritten = true }),
            Note($"{process}: rolling out deployment/{name}"));

        OperationStep Record(AppReplacedProcess next) =>
            Amend(operation => operation with { Replaced = operation.Replaced.Replace(recorded, next) });
    }

    private static JsonObject Restarted(AppWorld world, string process, JsonObject? stored)
    {
        var deployment = stored?.Copy() ?? throw AppVersion.NoDeployment(world.Target.NameOf(process));
        deployment.Object("spec", "template")!.Annotate(AppVersion.RestartAnnotation, $"{world.Now.UtcDateTime:O}");
        RolloutOrder.SetStrategy(deployment, world.Target.VolumeUseOf(process, deployment));
        return deployment;
    }

    private static JsonObject Mark(AppWorld world, JsonObject document)
    {
        document.Annotate(AppAnnotations.Operation, world.Operation.Id);
        return document;
    }

    private static OperationStep Follow(AppWorld world, string process)
    {
        var stored = world.DeploymentOf(process)!;
        var deployment = world.Snapshot.Find<Deployment>(world.Target.NameOf(process))!;
        var isTarget = AppVersion.VersionIn(stored) == world.Target.VersionOf(process);
        if (!isTarget && world.Request.Action != AppAction.Restart)
        {
            return GiveUp(AppCause.Replaced, $"{process} failed: another deploy or rollback replaced it");
        }

        if (deployment.Spec.Paused == true)
        {
            return GiveUp(
                AppCause.Rejected, $"{process} failed: its Deployment is paused; run `kubectl rollout resume`");
        }

        var rollout = DeploymentRollout.Of(deployment);
        if (rollout.IsDone) return All(Note($"{process}: {deployment.Replicas} ready"), MarkReady(process));
        var all = world.PodsOf(process);
        var template = stored.Object("spec", "template");
        var pods = all.FindAll(pod => deployment.Replicas > 0 && pod.IsAlive && IdentifyingAnnotations.All(
            key => pod.Metadata.Annotations?.GetValueOrDefault(key) == template.Annotation(key)));
        if (pods.FirstStep(pod => Judge(world, process, pod)) is { } verdict) return verdict;
        if (pods.MinBy(pod => pod.IsReady) is { } worst)
        {
            return world.Await(process, $"the pods of {process}", ProcessState.WaitingReasonOf(worst, process)!, worst);
        }

        // A quota may reject some of the surge pods while the rollout still progresses, and all of them while those of
        // the release before the last one drain.
        var isStopping = all.Exists(pod => pod.Metadata.IsBeingDeleted && !pod.IsFinished);
        var isStuck = rollout.IsObserved && deployment.Status.UpdatedReplicas == 0 && !isStopping;
        if (isStuck && deployment.Status.Conditions.Find("ReplicaFailure") is { } rejection)
        {
            return GiveUp(AppCause.Rejected, $"{process} failed: {rejection.Message}");
        }

        // The exit of the old pods and the start of the new ones are two waits.
        var state = isStopping ? "the previous version is still stopping" : NoPodIn(world);
        return world.Await(process, $"a pod of {process}", state);
    }

    private static OperationStep? Judge(AppWorld world, string process, Pod pod)
    {
        if (ProcessState.FailureOf(pod, process) is not null) return OnFailure(world, process, pod);
        var hasStarted = pod.Status.ContainerStatuses.All(container => container.Started == true);
        var rejection = world.Snapshot.All<Event>().LastOrDefault(one => one.InvolvedObject.Uid == pod.Metadata.Uid);
        if (hasStarted || rejection?.Message is not { } response) return null;

        // The event also has the body, which those who may read the App need not see.
        return GiveUp(AppCause.CheckFailed, $"{process} failed: {response.Split('\n')[0]}", process, pod);
    }

    // Heroku starts only web, so its Procfiles also have lines for one-off commands.
    private static OperationStep? OnFailure(AppWorld world, string process, Pod pod)
    {
        var version = world.Target;
        var replaced = world.Operation.Replaced.First(one => one.Name == process);
        var isNew = replaced.Revision is null || (world.App.Status.Release is null && !replaced.WasAvailable);
        var mayBeOneOff = isNew && version.HasWeb && process != Procfile.Web
            && version.Settings.Of(process).Replicas is null;
        if (!mayBeOneOff || ProcessState.ExitCodeOf(pod, process) is not { } code) return FailureOf(pod, process);
        var hint = $"\nIf it is a one-off command, set processes.{process}.replicas to 0 in {Appfile.FileName}.";
        if (code != 0) return FailureOf(pod, process, hint);
        return All(
            Edit(Deployment.Resource, world.DeploymentOf(process), one => one["spec"]!["replicas"] = 0),
            Warn($"{process} exited with code 0, and is scaled to 0 as a one-off command; "
                + $"to run it continuously: controlplane app scale {process}=1"),
            MarkReady(process));
    }
}
