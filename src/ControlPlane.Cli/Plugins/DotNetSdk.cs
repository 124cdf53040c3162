using System.Diagnostics;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Plugins;

/// <summary>Runs the local .NET SDK, which builds plug-ins.</summary>
internal static class DotNetSdk
{
    private const string Missing = "plug-ins are built with the .NET SDK, version 11 or later, and there is no "
        + "\"dotnet\" on the PATH: install it from https://dot.net";

    /// <summary>Runs <c>dotnet</c> to completion.</summary>
    /// <param name="failure">The prefix of the error message on failure.</param>
    /// <returns>Its standard output.</returns>
    /// <exception cref="UserException">The command failed, or no SDK is installed.</exception>
    public static Task<string> RunAsync(
        string failure, IEnumerable<string> arguments, CancellationToken cancellationToken,
        IEnumerable<KeyValuePair<string, string>>? variables = null)
    {
        var start = new ProcessStartInfo("dotnet", arguments);
        foreach (var (name, value) in variables ?? []) start.Environment[name] = value;
        return LocalProgram.RunAsync(start, failure, Missing, cancellationToken);
    }
}
