namespace ControlPlane.Conformance.Machines;

/// <summary><c>setup --restore</c>, on a new host that has the lost one's name.</summary>
public sealed class SetupRestoreTests(ITestOutputHelper output) : RentedHosts(output)
{
    [SlowFact]
    public async Task A_restore_can_be_repeated_and_never_replaces_a_cluster()
    {
        await Hosts.StartAsync(2);
        var backups = Directory.CreateDirectory(Hosts.Scratch["backups"]).FullName;
        await Hosts.OkAsync(1, "controlplane setup");
        Assert.DoesNotContain("TCP port", await Hosts.OkAsync(1, "controlplane doctor --host"));
        await ApplyAsync("{apiVersion: v1, kind: Secret, metadata: {name: earlier}}");
        await AdminAsync($"controlplane backup setup {backups} --recipient $(controlplane backup keygen backup.key)");
        var restore = $"controlplane setup --restore {Directory.GetFiles(backups, "*.age")[0]} --identity";
        Assert.Contains("never overwrites", await Hosts.FailsAsync(1, $"{restore} backup.key"));
        Copy("backup.key", to: 2);
        await Hosts.DestroyAsync(1);

        await Hosts.OkAsync(2, "hostname host-1; controlplane backup keygen wrong.key");
        Assert.Contains("cannot restore", await Hosts.FailsAsync(2, $"{restore} wrong.key"));
        Assert.Contains("has not finished", await Hosts.FailsAsync(2, "controlplane setup"));

        // What a restore leaves if it is killed while it publishes the directories.
        await Hosts.OkAsync(2, "cd /var/lib/controlplane/server; mkdir -p registry store restore-1");
        Assert.Contains("Restored", await Hosts.FailsAsync(2, $"touch /run/interrupt; {restore} backup.key"));
        Assert.Matches("(?s)Deleted the lost node host-1.*Ready: host-1", await Hosts.OkAsync(2, "controlplane setup"));
        Assert.Contains("store", await Hosts.OkAsync(2, "ls /var/lib/controlplane/server/unfinished-*"));

        var secrets = await Hosts.OkAsync(2, $$"""
            {{Admin}}echo '{apiVersion: v1, kind: Secret, metadata: {name: later} }' | controlplane apply -f -
            {{restore}} backup.key
            controlplane get secrets
            """);
        Assert.Matches("\nearlier .*\nlater ", secrets);
        Assert.DoesNotContain("Deleted", secrets);
    }
}
