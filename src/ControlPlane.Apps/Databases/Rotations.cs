using ControlPlane.Api.Kinds.Apps;
using ControlPlane.Api.Kinds.DatabaseServers;
using ControlPlane.Api.Views;

namespace ControlPlane.Apps.Databases;

/// <summary>Decides which apps are released after a database's passwords were replaced (ADR 244). Pure.</summary>
internal static class Rotations
{
    // Keeps a Secret that someone replaces later from using the requester's permissions.
    private static readonly TimeSpan GrantLifetime = TimeSpan.FromHours(1);

    /// <summary>Returns the apps that may use a database.</summary>
    public static IEnumerable<string> AppsOf(DatabaseServer server) => server.Spec.Clients.Select(one => one.App)
        .OfType<string>().Prepend(DatabaseSyntax.StemOf(server.Metadata.Name)).Distinct();

    /// <summary>Whether admission has found that the requester of a rotation may release apps.</summary>
    public static bool IsGranted(DatabaseServer server, string? token) =>
        server.Metadata.Annotations?.GetValueOrDefault(DatabaseAnnotations.MayRestart)?.Split(' ')
            is [var granted, .., DatabaseAnnotations.MayRelease] && granted == token;

    /// <summary>Returns what a recent rotation asks of an app, with the rotation's token as its ID, or null.</summary>
    public static AppRequest? RequestFor(string app, DatabaseServer server, DateTimeOffset now)
    {
        var status = server.Status;
        if (status.LastOperation?.Request is not { Action: DatabaseAction.Rotate } request) return null;
        if (status.Operation?.Request.Action == DatabaseAction.Rotate || !IsGranted(server, request.Token)) return null;
        var age = now - status.Conditions.Find(DatabaseCondition.RequestSucceeded)?.LastTransitionTime;
        if (!(age < GrantLifetime) || !AppsOf(server).Contains(app)) return null;
        var description = $"Rotate the password of {server.Spec.Engine}";
        return new() { Action = AppAction.Rotate, Id = request.Token, Description = description };
    }
}
