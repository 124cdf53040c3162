using System.Text.Json.Nodes;

namespace ControlPlane.Apps.Following;

/// <summary>What a release can do only through a command's connection. Standard error goes to the user.</summary>
internal interface IPodTools
{
    /// <returns>The command's exit code.</returns>
    Task<int> ExecAsync(string pod, string container, string[] command, CancellationToken stop);

    /// <summary>Runs a command in a temporary pod, and returns its exit code.</summary>
    Task<int> RunAsync(JsonObject pod, string[] command, Stream output, CancellationToken stop);

    /// <summary>Pushes an image with one more layer in <c>/app</c>, and returns its name with the digest.</summary>
    /// <param name="repository">Within the app's namespace.</param>
    /// <param name="build">Gets the base image by digest, and writes the layer as a tar archive.</param>
    Task<string> ExtendAsync(
        string image, string repository, Func<string, Stream, Task> build, CancellationToken stop);
}
