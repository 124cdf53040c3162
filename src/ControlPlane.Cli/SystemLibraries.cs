namespace ControlPlane.Cli;

/// <summary>Checks for the libraries that .NET loads on first use, and without which it aborts the process.</summary>
internal static class SystemLibraries
{
    private static readonly string[] CommandsWithoutCryptography = ["completion", "install", "import", "simulate"];

    /// <exception cref="UserException">The command needs OpenSSL, which is not installed.</exception>
    public static void Check(string command)
    {
        if (!OperatingSystem.IsLinux() || CommandsWithoutCryptography.Contains(command)) return;
        if (OpenSsl.IsInstalled) return;
        throw new UserException("OpenSSL's libssl is missing. Install the package libssl3 on Debian and Ubuntu, "
            + "openssl-libs on Fedora and RHEL, or libopenssl3 on SUSE");
    }
}
