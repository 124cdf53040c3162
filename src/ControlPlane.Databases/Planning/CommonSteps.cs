using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Kinds.StatefulSets;
using ControlPlane.Api.Views;
using ControlPlane.Controllers.Runtime.Operations;
using ControlPlane.Databases.Engines;
using static ControlPlane.Controllers.Runtime.Operations.OperationStep;
using static ControlPlane.Controllers.Runtime.Operations.Steps;

namespace ControlPlane.Databases.Planning;

/// <summary>The building blocks of the planner of databases. Null means that nothing is left to do.</summary>
internal static class CommonSteps
{
    // A pod that takes longer is on a node that does not respond.
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(20);

    private static readonly TimeSpan CreationTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan SchedulingTimeout = TimeSpan.FromSeconds(90);
    private static readonly TimeSpan MemberTimeout = TimeSpan.FromMinutes(2);

    /// <summary>Has the garbage collector delete an object with the DatabaseServer, if there is one.</summary>
    /// <param name="document">Modified and returned.</param>
    public static JsonObject Own(this DatabaseWorld world, JsonObject document) =>
        world.Server is { } server ? WithOwner(document, DatabaseServer.Resource, server.Metadata) : document;

    public static OperationStep Enter(this DatabaseWorld world, string stage, string? subject = null) =>
        new Save(world.Operation with { Stage = stage, Subject = subject ?? world.Operation.Subject });

    /// <param name="reason">Must stay the same while the wait lasts.</param>
    public static OperationStep WaitAtMost(
        this DatabaseWorld world, string reason, TimeSpan timeout, OperationStep then) =>
        world.Operation.WaitingFor == reason && world.Now - world.Operation.WaitingSince > timeout
            ? then : new Wait(reason);

    public static OperationStep? DeletePod(this DatabaseWorld world, string member) =>
        Delete(Pod.Resource, world.Snapshot.Find(Pod.Resource, world.PodNameOf(member)));

    /// <summary>Also on a lost node: the pod's token ends with it, so its Patroni can no longer take part.</summary>
    public static OperationStep? RemovePod(this DatabaseWorld world, string member) =>
        world.RemovePodNamed(world.PodNameOf(member));

    public static OperationStep? RemovePodNamed(this DatabaseWorld world, string name)
    {
        if (world.Snapshot.Find(Pod.Resource, name) is not { } pod) return null;
        return Delete(Pod.Resource, pod)
            ?? world.WaitAtMost($"pod/{name} to stop", StopTimeout, new Write(Verb.ForceDelete, Pod.Resource, pod));
    }

    public static OperationStep? Stop(this DatabaseWorld world, string member)
    {
        var scale = Edit(StatefulSet.Resource, world.SetOf(member), set =>
        {
            set["spec"]!["replicas"] = 0;
            set.Annotate(DatabaseMembers.StoppedAnnotation, "true");
        });
        return scale ?? world.AwaitObserved(member) ?? world.RemovePod(member);
    }

    public static OperationStep? AwaitObserved(this DatabaseWorld world, string member) =>
        world.SetOf(member) is null || world.IsObserved(member) ? null : new Wait("the controller of StatefulSets");

    /// <summary>A pod that runs has no timeout, because it may be replaying WAL or rebuilding indexes.</summary>
    public static OperationStep? AwaitStart(this DatabaseWorld world, string member)
    {
        if (world.IsReady(member)) return null;
        var name = world.PodNameOf(member);
        if (world.PodOf(member) is not null && !world.IsCurrent(member)) return new Wait($"pod/{name} to be replaced");
        return world.AwaitPod(name);
    }

    /// <summary>Fails if the pod crashes, or gets no node.</summary>
    public static OperationStep AwaitPod(this DatabaseWorld world, string name)
    {
        if (world.Snapshot.Find<Pod>(name) is not { } pod)
        {
            var rejection = new Fail($"{world.Engine} failed: pod/{name} was not created, as when it exceeds a quota; "
                + $"see `controlplane get events -n {world.Declared.Namespace}`");
            return world.WaitAtMost($"the creation of pod/{name}", CreationTimeout, world.Explain(name, rejection));
        }

        if (!pod.IsBound)
        {
            var cause = pod.Status.Conditions.Find("PodScheduled")?.Message;
            var failure = new Fail($"{world.Engine} failed: pod/{name} is not scheduled: {cause}");
            return world.WaitAtMost($"a node for pod/{name}", SchedulingTimeout, failure);
        }

        var exits = pod.Status.InitContainerStatuses.Concat(pod.Status.ContainerStatuses).Select(FailureOf);
        if (exits.OfType<string>().FirstOrDefault() is not { } exit) return new Wait($"pod/{name} to be ready");
        return new Fail(LacksPatroni(exit) ? world.PatroniAdvice() : $"{world.Engine} failed: pod/{name} {exit}");
    }

    public static bool LacksPatroni(string? log) =>
        log is not null && (log.Contains("python3: not found") || log.Contains("No module named patroni"));

    public static string PatroniAdvice(this DatabaseWorld world) =>
        $"replicas need an image with Patroni 4; to build one, run: controlplane app db image postgres {world.Flags}";

    public static OperationStep? RequireReady(this DatabaseWorld world, string member)
    {
        if (world.IsReady(member)) return null;
        var failure = new Fail($"this needs member {member} of postgres, which is not ready. Bring its node back, "
            + $"or if its data is lost for good, run: {world.Members.RebuildCommandOf(member)}");
        return world.PodOf(member) is { IsBound: true }
            ? world.WaitAtMost($"member {member}", MemberTimeout, failure)
            : world.WaitAtMost($"a node for member {member}", StopTimeout, failure);
    }

    public static OperationStep? AwaitPrimary(this DatabaseWorld world) =>
        world.Primary is null ? new Wait("a primary") : null;

    /// <summary>Asks the member itself and the lock, since a label can be out of date.</summary>
    public static OperationStep IfHasAllRows(
        this DatabaseWorld world, string member, OperationStep then, string otherwise)
    {
        var retry = world.WaitAtMost(ConfirmationBy(member), StopTimeout / 2, new Fail(otherwise));
        if (!world.IsUp(member) || world.Leader != world.PodNameOf(member)) return retry;
        var command = DatabaseEngine.CommandOf(DatabaseMemberScripts.IsPrimary);
        return new Exec(world.PodOf(member)!, command, then, retry) { IsQuick = true };
    }

    public static string ConfirmationBy(string member) => $"member {member} to confirm its role";

    // The StatefulSet has the rejection only in an event, so this asks for it again.
    private static OperationStep Explain(this DatabaseWorld world, string name, Fail otherwise)
    {
        var member = DatabaseMembers.All.FirstOrDefault(one => world.PodNameOf(one) == name);
        if (member is null) return otherwise;
        if (world.SetOf(member).Object("spec", "template")?.Copy() is not { } pod) return otherwise;
        pod.Metadata()["name"] = name;
        return new Attempt(All(new Write(Verb.DryRun, Pod.Resource, pod), otherwise),
            status => new Fail($"{world.Engine} failed: pod/{name} was not created: {status.Message}"));
    }

    // A database that is recovering from a crash runs, but is not ready yet.
    private static string? FailureOf(ContainerStatus status)
    {
        if (status.State.Running is not null) return null;
        if ((status.State.Terminated ?? status.LastState.Terminated) is { } exit)
        {
            return exit.ExitCode == 0 ? null
                : $"exited with code {exit.ExitCode} ({exit.Reason})\n{exit.Message}".TrimEnd();
        }

        return PodObstacle.Of(status) is { IsFailure: true } obstacle
            ? $"cannot start: {obstacle.Reason}: {obstacle.Message}" : null;
    }
}
