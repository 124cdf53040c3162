namespace ControlPlane.Cli.Git;

/// <summary>The URL of a Git remote that deploys: <c>controlplane::[CONTEXT/]NAMESPACE/APP[#DIRECTORY]</c>.</summary>
/// <param name="Context">A kubeconfig context, or null for the current one.</param>
internal sealed record RemoteAddress(string? Context, string Namespace, string App)
{
    public const string Prefix = "controlplane::";

    /// <summary>The app's directory in the repository, with slashes. Empty for the root.</summary>
    public string Directory { get; init; } = "";

    /// <param name="text">The URL without its prefix.</param>
    public static RemoteAddress Parse(string text)
    {
        // A context's name may have a # too.
        var start = text.IndexOf('#', text.IndexOf('/') + 1);
        return start < 0 ? ParseApp(text) : ParseApp(text[..start]) with { Directory = text[(start + 1)..] };
    }

    private static RemoteAddress ParseApp(string text) => text.Split('/') switch
    {
        [.. var context, { Length: > 0 } @namespace, { Length: > 0 } app] =>
            new(context.Length == 0 ? null : string.Join('/', context), @namespace, app),
        _ => throw new UserException($"the remote's URL is \"{Prefix}{text}\"; it must be {Prefix}NAMESPACE/APP"),
    };

    public override string ToString() => $"{Prefix}{(Context is null ? "" : $"{Context}/")}{Namespace}/{App}"
        + (Directory.Length == 0 ? "" : $"#{Directory}");
}
