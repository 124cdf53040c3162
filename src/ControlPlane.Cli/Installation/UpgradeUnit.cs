namespace ControlPlane.Cli.Installation;

/// <summary>The unit that finishes this host's upgrade once the other hosts allow that (ADR 251).</summary>
internal static class UpgradeUnit
{
    /// <summary>The flag of <c>setup</c> that the unit runs. Earlier releases reject it, and so do nothing.</summary>
    public const string Flag = "--finish-upgrade";

    public const string LogCommand = "journalctl -u controlplane-upgrade";

    private static string UnitPath => InstallCommand.UnitPathOf("upgrade");

    private static string Name => Path.GetFileName(UnitPath);

    /// <summary>Writes and enables it, so that it also runs after a reboot. Does not start it.</summary>
    public static async Task InstallAsync(string executable)
    {
        var unit = $"""
            [Unit]
            Description=ControlPlane: finish the upgrade of this host
            After=controlplane-server.service controlplane-agent.service

            [Service]
            Type=exec
            ExecStart={InstallCommand.Quoted(executable)} setup {Flag}
            WorkingDirectory={SetupState.Root}

            [Install]
            WantedBy=multi-user.target

            """.ReplaceLineEndings("\n");
        AtomicFile.Write(UnitPath, unit, AtomicFile.WorldReadable, Durability.PowerLoss);
        await Systemctl.RunAsync("daemon-reload");
        await Systemctl.RunAsync("enable", Name);
    }

    /// <summary>Does nothing unless it is installed, like <see cref="StopAsync"/>.</summary>
    public static Task StartAsync() => ControlAsync("start");

    public static Task StopAsync() => ControlAsync("stop");

    /// <summary>Removes it, if it is installed. Its process keeps running, so that can call this.</summary>
    public static async Task RemoveAsync()
    {
        if (!File.Exists(UnitPath)) return;
        await Systemctl.RunAsync("disable", Name);
        File.Delete(UnitPath);
        await Systemctl.RunAsync("daemon-reload");
    }

    private static async Task ControlAsync(string verb)
    {
        if (!File.Exists(UnitPath)) return;

        // A run that was killed may have left a file that systemd has not loaded.
        await Systemctl.RunAsync("daemon-reload");
        await Systemctl.RunAsync(verb, Name);
    }
}
