using System.Text.Json.Nodes;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Databases.Planning;

/// <summary>What to do next. Whoever runs it may stop after any write.</summary>
internal closed record DatabaseStep
{
    /// <summary>A line for the user.</summary>
    public string? Note { get; init; }

    public enum Verb
    {
        Create,

        /// <summary>Only asks whether the API would create the object.</summary>
        DryRun,

        /// <summary>Fails if the object has changed since it was read.</summary>
        Update,

        /// <summary>Creates the object, or overwrites one that is the database's own.</summary>
        Replace,

        /// <summary>Never deletes a successor with the same name.</summary>
        Delete,

        ForceDelete,
    }

    public sealed record Write(Verb How, ResourceDescriptor Resource, JsonObject Document) : DatabaseStep;

    /// <summary>Runs a step whose rejection by the API does not fail the operation.</summary>
    public sealed record Attempt(DatabaseStep Step, Func<ApiStatus, DatabaseStep> IfRejected) : DatabaseStep;

    /// <summary>Runs steps in order, until one fails.</summary>
    public sealed record Batch(params IReadOnlyList<DatabaseStep> Steps) : DatabaseStep;

    /// <summary>Runs a command in a pod of PostgreSQL, and then one of two steps.</summary>
    public sealed record Exec(Pod Target, string[] Command, DatabaseStep Then, DatabaseStep Otherwise) : DatabaseStep
    {
        /// <summary>Whether it gets a short timeout, because the pod's host may just have died.</summary>
        public bool IsQuick { get; init; }
    }

    public sealed record Save(DatabaseOperation Operation) : DatabaseStep;

    /// <param name="Reason">Completes "waiting for".</param>
    public sealed record Wait(string Reason) : DatabaseStep;

    /// <summary>Gives up. The operation continues as a repair, and a repair ends.</summary>
    public sealed record Fail(string Reason) : DatabaseStep;

    public sealed record Done : DatabaseStep;
}
