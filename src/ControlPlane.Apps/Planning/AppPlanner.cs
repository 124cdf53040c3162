using System.Text.Json;
using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Secrets;
using ControlPlane.Apps.Releases;
using ControlPlane.Controllers.Runtime.Operations;
using static ControlPlane.Apps.Planning.AppSteps;
using static ControlPlane.Controllers.Runtime.Operations.OperationStep;
using static ControlPlane.Controllers.Runtime.Operations.Steps;

namespace ControlPlane.Apps.Planning;

/// <summary>
/// Decides the next step of an operation on an app (ADR 137). Pure. A step may be repeated after any of its writes,
/// because the leader can stop before it has stored the progress.
/// </summary>
internal static class AppPlanner
{
    public static OperationStep Next(AppWorld world)
    {
        try
        {
            return StepOf(world);
        }
        catch (Exception invalid) when (invalid is UserException or FormatException or JsonException)
        {
            // The last two come from an annotation or a Secret that someone has edited.
            return new Fail(invalid.Message);
        }
    }

    // The migration needs its databases and its config. Web is last, so that no visitor sees a version whose workers
    // then fail, and no schedule runs one before the commit.
    private static OperationStep StepOf(AppWorld world) => world.Operation.Stage switch
    {
        AppStage.Checking => Check(world),
        AppStage.Databases => DatabaseSteps.Provide(world) ?? Enter(AppStage.Configuring),
        AppStage.Configuring => Configure(world),
        AppStage.Migrating => MigrationSteps.Run(world) ?? Enter(AppStage.Workers),
        AppStage.Workers => ProcessSteps.RollOutWorkers(world) ?? Enter(AppStage.Web),
        AppStage.Web => ProcessSteps.RollOutWeb(world) ?? AfterRollout(world),
        AppStage.Committing => CommitSteps.Commit(world),
        AppStage.Finishing => All(CommitSteps.Finish(world), Enter(AppStage.Pruning)),
        AppStage.Reverting => RevertSteps.Revert(world),
        _ => All(PruneSteps.Prune(world), new Done()),
    };

    private static OperationStep Check(AppWorld world)
    {
        switch (world.Request.Action)
        {
            case AppAction.Report:
                return GiveUp(AppCause.BuildFailed, world.Request.Failure ?? "");
            case AppAction.Prune:
            case AppAction.Rotate when !DatabaseSteps.HasOldPassword(world):
                return Enter(AppStage.Pruning);
            case AppAction.Restart:
                var current = ReleaseChoice.RequireCurrent(world);
                ProcessSteps.RequireKnown(current.Version, world.Request.Processes);
                return All(SetTarget(current), Enter(AppStage.Workers));
            default:
                var choice = ReleaseChoice.Of(world);
                var begin = Amend(operation => operation with
                {
                    Request = operation.Request with { Description = choice.Description },
                    Warnings = [.. choice.Warnings],
                    KeepsHosts = choice.Version.Hosts.Count == 0,
                });
                var next = world.IsDeploy ? AppStage.Databases : AppStage.Configuring;
                var isResumed = world.App.Status.Release is null && world.NextNumber > 1;
                var notice = Warn($"the releases before v{world.NextNumber} are of a deleted App, and are dropped");
                return All(ReleaseChecks.Of(world, choice), begin, isResumed ? notice : null, Enter(next));
        }
    }

    // Fixes what the release runs: its claims, and an immutable copy of its config with the databases' URLs.
    private static OperationStep Configure(AppWorld world)
    {
        var choice = ReleaseChoice.Of(world);
        if (VolumeSteps.CreateMissing(world, choice.Version) is { } creation) return creation;
        var config = choice.Config.Copy();
        var urls = DatabaseSteps.SetUrls(world, choice.Version, config);
        var name = AppObjects.FindSnapshot(world.Name, world.Own(Secret.Resource), config);
        var snapshot = name is null ? AppObjects.NewSnapshot(world.Name, world.NewToken(8), config) : null;
        var version = choice.Version with { ConfigSecret = name ?? snapshot.Text("metadata", "name") };
        var saved = world.SavedConfig;
        var changed = saved.Concat(config).Select(pair => pair.Key).Distinct()
            .Where(variable => !JsonNode.DeepEquals(saved[variable], config[variable]));
        return All(
            VolumeSteps.ApplySettings(world, version),
            snapshot is null ? null : Create(Secret.Resource, snapshot),
            urls,
            SetTarget(new(world.NextNumber, version, choice.Description, world.Operation.User)),
            Amend(operation => operation with { Variables = [.. changed] }),
            Enter(world.IsDeploy ? AppStage.Migrating : AppStage.Workers));
    }

    private static OperationStep AfterRollout(AppWorld world) =>
        Enter(world.Request.Action == AppAction.Restart ? AppStage.Pruning : AppStage.Committing);

    private static OperationStep SetTarget(AppRelease release) =>
        Amend(operation => operation with { Target = release.ToJson().ToJsonString() });
}
