namespace ControlPlane.Nemesis.Cases;

/// <summary>
/// Checks interrupted and slow snapshot transfers, and that incomplete ones do not count toward a quorum.
/// </summary>
internal static class SnapshotCases
{
    public static IEnumerable<Case> All =>
    [
        new("snapshot-in-flight", "five members, two of them silent, a third is being sent a snapshot: nothing "
            + "is acknowledged that only two have", 5, false, InFlightAsync),
        new("snapshot-cut", "a snapshot whose stream breaks repeatedly eventually arrives intact",
            3, false, CutAsync),
        new("snapshot-slow", "a snapshot that takes longer than every timeout arrives, and the member catches up",
            3, false, SlowAsync),
    ];

    private static async Task InFlightAsync(CaseContext stage)
    {
        var leader = await stage.LeaderAsync();
        var followers = stage.Followers(leader);
        var late = followers[0];
        var near = followers[1];
        var silent = followers.Skip(2).ToArray();
        await LeaveBehindAsync(stage, late, keyCount: 6000);
        stage.Log(
            $"{string.Join(' ', silent.Select(CaseContext.NameOf))} fall silent; {CaseContext.NameOf(late)} is sent "
            + "a snapshot over a slow link");
        stage.Links.Across(silent, link => link.Silence());
        stage.Links.Around(late, link => link.Heal());
        stage.Links.Around(late, link => link.Slow(TimeSpan.FromMilliseconds(5), 1_000_000));
        stage.Links.Across(silent, link => link.Silence());
        await CaseContext.WorkAsync(4);
        await stage.KillAsync(leader, near);
        stage.Members.Network.Heal();
        await stage.LeaderAsync(otherThan: leader);
        await stage.Run.StopWorkAsync();
        await stage.Run.ReadAtAsync([late, .. silent]);
        stage.Start(leader, near);
    }

    private static async Task CutAsync(CaseContext stage)
    {
        var late = stage.Followers(await stage.LeaderAsync())[0];
        await LeaveBehindAsync(stage, late, keyCount: 6000);
        stage.Links.Around(late, link => link.Heal());
        stage.Links.Around(late, link => link.Slow(TimeSpan.FromMilliseconds(5), 2_000_000));
        for (var round = 0; round < 6; round++)
        {
            await CaseContext.WorkAsync(1);
            stage.Log($"connections of {CaseContext.NameOf(late)} are reset");
            foreach (var other in stage.Followers(late)) stage.Members.Network.Reset(late, other);
        }

        stage.Log($"{CaseContext.NameOf(late)} is killed in the middle of it");
        await stage.KillAsync(late);
        stage.Start(late);
        await CaseContext.WorkAsync(1);
    }

    private static async Task SlowAsync(CaseContext stage)
    {
        var late = stage.Followers(await stage.LeaderAsync())[0];
        await LeaveBehindAsync(stage, late, keyCount: 6000);
        stage.Links.Around(late, link => link.Heal());
        stage.Links.Around(late, link => link.Slow(TimeSpan.FromMilliseconds(20), 300_000));
        stage.Log("6 MB at 300 kB/s: about 20 s, twice the longest timeout");
        await CaseContext.WorkAsync(30);
        stage.Members.Network.Heal();
    }

    private static async Task LeaveBehindAsync(CaseContext stage, int late, int keyCount)
    {
        stage.Log($"{CaseContext.NameOf(late)} is cut off, and the others compact the log that it needs");
        stage.Links.Around(late, link => link.Cut());
        foreach (var other in stage.Followers(late)) stage.Members.Network.Reset(late, other);
        await stage.FillAsync(keyCount);
    }
}
