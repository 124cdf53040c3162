using ControlPlane.Agent.Environments;
using ControlPlane.Agent.Linux;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Agent.Processes;

/// <summary>Resolves a container's <c>command</c> and <c>args</c> into an argv for a host process.</summary>
internal static class CommandLine
{
    private const int MayExecute = 1;

    /// <summary>Returns the argv, with the executable as an absolute path.</summary>
    /// <exception cref="CannotRunException">There is no command, or the executable is not found.</exception>
    public static List<string> Resolve(
        Container container, IReadOnlyDictionary<string, string> environment, string workingDirectory)
    {
        var words = container.Command.Concat(container.Args)
            .Select(word => VariableExpansion.Expand(word, environment)).ToList();
        if (words.Count == 0)
        {
            throw new CannotRunException($"container {container.Name} has no command: the process runtime does not "
                + $"read images, so the entrypoint of {Image(container)} is unknown; set command in the manifest");
        }

        // Without a command, args are meant for an entrypoint that is unknown here. Run them only if they form a
        // command themselves.
        if (Find(words[0], environment.GetValueOrDefault("PATH") ?? "", workingDirectory) is { } program)
        {
            words[0] = program;
            return words;
        }

        throw new CannotRunException(container.Command.IsEmpty
            ? $"container {container.Name} has args but no command, and \"{words[0]}\" is not an executable "
                + $"on this host: the process runtime does not read images, so the entrypoint of {Image(container)} "
                + "is unknown; set command in the manifest"
            : $"exec: \"{words[0]}\": executable file not found in $PATH: install it on the node, or use "
                + "another command");
    }

    /// <summary>Returns the absolute path of an executable, or null if it is not found.</summary>
    public static string? Find(string program, string path, string workingDirectory)
    {
        if (program.Contains('/'))
        {
            var full = Path.GetFullPath(program, workingDirectory);
            return IsExecutable(full) ? full : null;
        }

        return program.Length == 0 ? null : path.Split(':').Select(
            folder => Path.Combine(Path.GetFullPath(folder.Length == 0 ? "." : folder, workingDirectory), program))
            .FirstOrDefault(IsExecutable);
    }

    private static bool IsExecutable(string path) => File.Exists(path) && Native.Access(path, MayExecute) == 0;

    private static string Image(Container container) =>
        string.IsNullOrEmpty(container.Image) ? "its image" : container.Image;
}

/// <summary>The container can never run on this node as specified.</summary>
internal sealed class CannotRunException(string message, string reason = "StartError") : Exception(message)
{
    public string Reason => reason;
}
