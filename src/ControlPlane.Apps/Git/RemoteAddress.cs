using ControlPlane.Platform;

namespace ControlPlane.Apps.Git;

/// <summary>The URL of a Git remote that deploys: <c>controlplane::[CONTEXT/]NAMESPACE/APP</c>.</summary>
/// <param name="Context">A kubeconfig context, or null for the current one.</param>
internal sealed record RemoteAddress(string? Context, string Namespace, string App)
{
    public const string Prefix = "controlplane::";

    /// <param name="text">The URL without its prefix.</param>
    public static RemoteAddress Parse(string text) => text.Split('/') switch
    {
        [.. var context, { Length: > 0 } @namespace, { Length: > 0 } app] =>
            new(context.Length == 0 ? null : string.Join('/', context), @namespace, app),
        _ => throw new UserException($"the remote's URL is \"{Prefix}{text}\"; it must be {Prefix}NAMESPACE/APP"),
    };

    public override string ToString() => $"{Prefix}{(Context is null ? "" : $"{Context}/")}{Namespace}/{App}";
}
