using ControlPlane.Harness;

namespace ControlPlane.Conformance.CommandLine;

/// <summary>Runs commands without root: as UID 65534 if the tests run as root.</summary>
internal static class OrdinaryUser
{
    /// <summary>The words to put between <c>env</c> and a command.</summary>
    public static readonly string[] Prefix = !Environment.IsPrivilegedProcess ? []
        : ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"];

    /// <summary>Creates the directory <c>home</c>, and returns a path of the binary that the user can run.</summary>
    public static async Task<string> PrepareAsync(Scratch scratch)
    {
        var home = Directory.CreateDirectory(scratch["home"]).FullName;
        File.SetUnixFileMode(scratch.DirectoryPath, (UnixFileMode)0x1ed);
        File.SetUnixFileMode(home, (UnixFileMode)0x1ff);
        var binary = BinaryProcess.BinaryPath;
        var trial = await BinaryProcess.RunAsync("env", home, null, [.. Prefix, "test", "-x", binary]);
        if (trial.ExitCode == 0) return binary;

        // The checkout is in a directory that only root may enter.
        await BinaryProcess.RunAsync("cp", home, null, ["-r", Path.GetDirectoryName(binary)!, scratch["bin"]]);
        return Path.Combine(scratch["bin"], Path.GetFileName(binary));
    }
}
