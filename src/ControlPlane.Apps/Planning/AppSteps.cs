using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Rules;
using ControlPlane.Controllers.Runtime.Operations;
using static ControlPlane.Controllers.Runtime.Operations.OperationStep;

namespace ControlPlane.Apps.Planning;

/// <summary>The building blocks of the planner of apps.</summary>
internal static class AppSteps
{
    private const int MessageLengthMax = 4000;

    public static OperationStep Amend(Func<AppOperation, AppOperation> change) =>
        new Save(operation => change((AppOperation)operation));

    public static OperationStep Enter(string stage) => Amend(operation => operation with { Stage = stage, Ready = [] });

    public static OperationStep Note(string line) => Amend(operation => operation.WithNote(line));

    public static OperationStep Warn(string line) => Amend(operation => operation.WithWarning($"warning: {line}"));

    public static OperationStep MarkReady(string name) =>
        Amend(operation => operation with { Ready = operation.Ready.Add(name) });

    /// <param name="pod">The pod of the process whose log explains it.</param>
    public static OperationStep GiveUp(string cause, string message, string? process = null, Pod? pod = null) =>
        Amend(operation => operation.Failed(
            new() { Cause = cause, Message = message, Process = process, Pod = pod?.Metadata.Name }));

    /// <summary>Returns the operation in the stage that follows a failure. Its first failure counts.</summary>
    public static AppOperation Failed(this AppOperation operation, AppFailure failure) => operation with
    {
        Failure = operation.Failure
            ?? failure with { Stage = operation.Stage, Message = Shorten(failure.Message) },
        Outcome = operation.Stage == AppStage.Reverting ? $"The revert failed too: {failure.Summary()}" : null,
        Stage = operation.Release is null && operation.Failure is null ? AppStage.Reverting : AppStage.Pruning,
    };

    private static string Shorten(string message) => Excerpt.Of(message, MessageLengthMax);

    /// <summary>Waits, and fails once this wait has lasted for the request's timeout.</summary>
    /// <param name="state">Completes "SUBJECT: waiting, ".</param>
    public static OperationStep Await(this AppWorld world, string subject, string reason, string state, Pod? pod = null)
    {
        var operation = world.Operation;
        if (operation.WaitingFor != reason || !(world.Now - operation.WaitingSince > world.Timeout))
        {
            return new Wait(reason) { Detail = $"{subject}: waiting, {state}" };
        }

        var message = $"{subject} failed: --timeout {Durations.Exact(world.Timeout)} has passed, and {state}";
        return GiveUp(AppCause.TimedOut, message, subject, pod);
    }

    /// <summary>Creates a document, or updates the object from which it was copied.</summary>
    public static OperationStep Put(ResourceDescriptor resource, JsonObject document) =>
        new Write(document.At("metadata", "resourceVersion") is null ? Verb.Create : Verb.Update, resource, document);

    public static OperationStep DryRun(ResourceDescriptor resource, JsonObject document) =>
        new Write(Verb.DryRun, resource, document);

    /// <summary>Has the garbage collector delete an object with its App.</summary>
    /// <param name="document">Modified and returned.</param>
    public static JsonObject OwnedBy(this JsonObject document, App app) =>
        Steps.WithOwner(document, App.Resource, app.Metadata);
}
