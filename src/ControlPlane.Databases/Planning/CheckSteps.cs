using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.PersistentVolumes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;
using ControlPlane.Controllers.Runtime;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Engines;
using ControlPlane.Databases.Objects;
using static ControlPlane.Controllers.Runtime.Operations.OperationStep;
using static ControlPlane.Controllers.Runtime.Operations.Steps;
using static ControlPlane.Databases.Planning.CommonSteps;

namespace ControlPlane.Databases.Planning;

/// <summary>
/// Checks a new pod template while the old pod still runs (ADR 244). A check without a result only warns, because the
/// trial of <see cref="RolloutSteps"/> follows anyway.
/// </summary>
internal static class CheckSteps
{
    // On the pod: the operation's ID and the check's name.
    private const string CheckAnnotation = "controlplane.dev/database-check";

    private const string ServerCheck = "server";

    private static readonly TimeSpan SchedulingTimeout = TimeSpan.FromSeconds(15);

    // Includes the pull of the image.
    private static readonly TimeSpan ServerTimeout = TimeSpan.FromMinutes(10);

    public static OperationStep? Before(DatabaseWorld world, string member, JsonObject wanted)
    {
        var check = !world.IsUp(member) ? null
            : CheckCapacity(world, member, wanted) ?? CheckServer(world, member, wanted);
        return check ?? world.RemovePodNamed(world.Declared.CheckPodName);
    }

    public static OperationStep? DeleteAbandoned(DatabaseWorld world)
    {
        var pod = PodOf(world);
        var isOwn = pod.Annotation(CheckAnnotation)?.Split(' ')[0] == world.Operation.Id;
        return isOwn && world.Operation.Failure is null ? null : Delete(Pod.Resource, pod);
    }

    // A pod that requests only the increase lets the scheduler and the quotas count the old pod's share as free.
    private static OperationStep? CheckCapacity(DatabaseWorld world, string member, JsonObject wanted)
    {
        var name = $"capacity-{member}";
        var running = world.Snapshot.Find(Pod.Resource, world.PodNameOf(member))!;
        if (IsDone(world, name) || CheckTemplate.IncreaseOf(running, wanted, world.Declared.Engine) is not { } increase)
        {
            return null;
        }

        var volume = world.Snapshot.Find<PersistentVolume>(world.ClaimOf(member).Text("spec", "volumeName"));
        var node = volume is { LocalNode: null } ? null : running.Text("spec", "nodeName");
        var probe = CheckTemplate.ForCapacity(world.Database, wanted, increase, node);
        if (Start(world, name, probe, IfRejected) is { } start) return start;
        var pod = world.Snapshot.Find<Pod>(world.Declared.CheckPodName)!;
        if (pod.IsBound || !string.IsNullOrEmpty(pod.Status.NominatedNodeName)) return Pass(world, name);
        var place = node ?? "any node";
        var then = pod.Status.Conditions.Find("PodScheduled") is { Reason: "Unschedulable" } refusal
            ? Reject(world, $"{Shortage()} does not fit on {place}: {refusal.Message}")
            : Skip(world, name, "its pod got no node");
        return world.WaitAtMost($"capacity for pod/{world.PodNameOf(member)}", SchedulingTimeout, then);

        OperationStep IfRejected(ApiStatus status) =>
            ExceededQuota.Parse(status) is { } quota && quota.Excess.Keys.Any(key => CheckTemplate.Grows(increase, key))
                ? Reject(world, $"{Shortage()} does not fit: {quota.Message}") : Skip(world, name, status.Message);

        string Shortage()
        {
            var requests = DatabaseTemplate.ContainerOf(wanted, world.Declared.Engine).Object("resources", "requests");
            return $"the increase to cpu {requests.Text("cpu")} and memory {requests.Text("memory")}";
        }
    }

    private static OperationStep? CheckServer(DatabaseWorld world, string member, JsonObject wanted)
    {
        var database = world.Database;
        if (IsDone(world, ServerCheck) || !CheckTemplate.ChangesServer(world.SetOf(member)!, wanted, database.Engine))
        {
            return null;
        }

        var running = world.PodOf(member)!;
        var pinned = wanted.Copy();
        if (database.Engine == DatabaseEngine.Postgres) new RunningImage(running).Pin(pinned);
        var scratch = CheckTemplate.ForServer(database, pinned, running.Spec.NodeName!);
        var start = Start(world, ServerCheck, scratch, status => Skip(world, ServerCheck, status.Message));
        return start ?? FollowServer(world, world.Snapshot.Find<Pod>(database.CheckPodName)!);
    }

    private static OperationStep FollowServer(DatabaseWorld world, Pod pod)
    {
        if (!pod.IsBound)
        {
            var noRoom = Skip(world, ServerCheck, "a scratch server has no room on its node");
            return world.WaitAtMost("a node for a scratch server", SchedulingTimeout, noRoom);
        }

        var container = pod.Status.ContainerStatuses.FirstOrDefault();
        if (pod.Status.Phase == PodPhase.Succeeded) return Pass(world, ServerCheck);
        if (container?.State.Terminated is { ExitCode: 1 } exit)
        {
            var cause = LacksPatroni(exit.Message) ? world.PatroniAdvice()
                : $"a scratch server does not start with the new ones\n{exit.Message}".TrimEnd();
            return All(new Save(world.Operation with { IsRejected = true }), Reject(world, cause));
        }

        if (PodObstacle.Of(pod) is { Cause: PodObstacleCause.ImagePull } waiting)
        {
            var image = pod.Spec.Containers[0].Image;
            return Reject(world, $"the image {image} cannot be pulled; correct `image`\n{waiting.Message}".TrimEnd());
        }

        var skip = Skip(world, ServerCheck, "a scratch server has given no result");
        return pod.Status.Phase == PodPhase.Failed ? skip : world.WaitAtMost("a scratch server", ServerTimeout, skip);
    }

    /// <returns>Null once the pod of this check exists.</returns>
    private static OperationStep? Start(
        DatabaseWorld world, string name, JsonObject pod, Func<ApiStatus, OperationStep> ifRejected)
    {
        var mark = $"{world.Operation.Id} {name}";
        var stored = PodOf(world);
        if (stored.Annotation(CheckAnnotation) == mark && !stored.IsTerminating()) return null;
        pod.Annotate(CheckAnnotation, mark);
        return world.RemovePodNamed(world.Declared.CheckPodName)
            ?? new Attempt(Create(Pod.Resource, world.Own(pod)), ifRejected);
    }

    private static JsonObject? PodOf(DatabaseWorld world) =>
        world.Snapshot.Find(Pod.Resource, world.Declared.CheckPodName);

    private static bool IsDone(DatabaseWorld world, string name) =>
        world.Operation.Checks?.Split(' ').Contains(name) == true;

    private static OperationStep Pass(DatabaseWorld world, string name) =>
        new Save(world.Operation with { Checks = $"{world.Operation.Checks} {name}".Trim() });

    private static OperationStep Skip(DatabaseWorld world, string name, string cause) =>
        Pass(world, name) with { Note = $"warning: the change is not checked before the restart: {cause}" };

    private static OperationStep Reject(DatabaseWorld world, string cause) =>
        new Fail($"{world.Engine} keeps its previous settings: {cause}");
}
