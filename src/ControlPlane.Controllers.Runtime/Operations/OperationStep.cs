using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;

namespace ControlPlane.Controllers.Runtime.Operations;

/// <summary>What a planner does next. Its runner may stop after any write.</summary>
internal closed record OperationStep
{
    /// <summary>A line for the user.</summary>
    public string? Note { get; init; }

    public enum Verb
    {
        Create,

        /// <summary>Only asks whether the API would update the object, or create one that was not read.</summary>
        DryRun,

        /// <summary>Fails if the object has changed since it was read.</summary>
        Update,

        /// <summary>Creates the object, or overwrites one that is the operation's own.</summary>
        Replace,

        /// <summary>Never deletes a successor with the same name.</summary>
        Delete,

        ForceDelete,
    }

    public sealed record Write(Verb How, ResourceDescriptor Resource, JsonObject Document) : OperationStep;

    /// <summary>Runs a step whose rejection by the API does not fail the operation.</summary>
    public sealed record Attempt(OperationStep Step, Func<ApiStatus, OperationStep> IfRejected) : OperationStep;

    /// <summary>Runs steps in order, until one fails.</summary>
    public sealed record Batch(params IReadOnlyList<OperationStep> Steps) : OperationStep;

    /// <summary>Runs a command in a pod, and then one of two steps.</summary>
    public sealed record Exec(Pod Target, string[] Command, OperationStep Then, OperationStep Otherwise) : OperationStep
    {
        /// <summary>Whether it gets a short timeout, because the pod's host may just have died.</summary>
        public bool IsQuick { get; init; }
    }

    /// <summary>Changes the operation's progress.</summary>
    public sealed record Save(Func<IOperation, IOperation> Change) : OperationStep
    {
        public Save(IOperation operation)
            : this(_ => operation)
        {
        }
    }

    /// <param name="Reason">Completes "waiting for". A wait is timed for as long as this stays the same.</param>
    public sealed record Wait(string Reason) : OperationStep
    {
        /// <summary>A line about the present state, or null.</summary>
        public string? Detail { get; init; }
    }

    /// <summary>Gives up. The operation's kind decides how it continues.</summary>
    public sealed record Fail(string Reason) : OperationStep;

    public sealed record Done : OperationStep;
}
