namespace ControlPlane.Nemesis.Cases;

/// <summary>
/// Corrupts the files of a stopped member. It must either recover fully or fail to start with an error, and must never
/// lose data silently.
/// </summary>
internal static class DamageCases
{
    private const string Wrong = "SERVES";
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(30);

    public static IEnumerable<Case> All =>
    [
        new("file-truncated", "each file of a member's data loses its last half: the member recovers fully "
            + "or fails to start", 3, false, stage => DamageEachAsync(stage, "truncated to half", Halve)),
        new("file-flipped", "in each file one bit is flipped: the member recovers or fails to start",
            3, false, stage => DamageEachAsync(stage, "one bit flipped", Flip)),
        new("file-deleted", "each file is deleted: the member recovers or fails to start",
            3, false, stage => DamageEachAsync(stage, "deleted", File.Delete)),
    ];

    private static async Task DamageEachAsync(CaseContext stage, string damage, Action<string> inflict)
    {
        await stage.FillAsync(3000);
        await CaseContext.WorkAsync(2);
        var victim = stage.Followers(await stage.LeaderAsync())[0];
        for (var life = 1; life <= 3; life++)
        {
            // Restart it first, so that its peers have sessions for more than one incarnation.
            await stage.KillAsync(victim);
            stage.Start(victim);
            stage.Log($"{CaseContext.NameOf(victim)} {await OutcomeAsync(stage, victim)}");
        }

        await stage.KillAsync(victim);
        var directory = stage.Members.Layout.DirectoryOf(victim);
        var kept = stage.Members.Layout.Scratch["kept"];
        CopyDirectory(directory, kept);
        var broken = new List<string>();
        foreach (var file in Directory.EnumerateFiles(kept, "*", SearchOption.AllDirectories)
            .Where(IsData).Order(StringComparer.Ordinal).ToList())
        {
            Directory.Delete(directory, recursive: true);
            CopyDirectory(kept, directory);
            var name = Path.GetRelativePath(kept, file);
            inflict(Path.Combine(directory, name));
            stage.Members.Start(victim);
            var outcome = await OutcomeAsync(stage, victim);
            stage.Log($"{name} {damage}: {outcome}");
            if (outcome.StartsWith(Wrong, StringComparison.Ordinal)) broken.Add($"{name} {damage}: {outcome}");
            await stage.KillAsync(victim);
            if (outcome.StartsWith("refuses", StringComparison.Ordinal)) continue;
            PreserveIncarnation(directory, kept);
            await RestartLeaderAsync(stage);
        }

        Directory.Delete(directory, recursive: true);
        CopyDirectory(kept, directory);
        stage.Start(victim);
        if (broken.Count > 0) throw new GuaranteeViolationException(string.Join('\n', broken));
    }

    // A leader that remembers what the victim has acknowledged since the copy would expel it (ADR 247).
    private static async Task RestartLeaderAsync(CaseContext stage)
    {
        var leader = await stage.LeaderAsync();
        await stage.KillAsync(leader);
        stage.Start(leader);
        await stage.LeaderAsync();

        // Once a write commits without the victim, both others have all that its older copy lacks.
        await stage.FillAsync(1);
    }

    // The readers on that member verify what it serves, as part of the history check.
    private static async Task<string> OutcomeAsync(CaseContext stage, int victim)
    {
        var clock = System.Diagnostics.Stopwatch.StartNew();
        while (clock.Elapsed < StartTimeout)
        {
            if (stage.Members.ExitOf(victim) is { } end) return $"refuses, {end}";
            var response = await stage.Run.Group.Clients[victim].ReadAsync("f/000000", TimeSpan.FromSeconds(1));
            if (response.Outcome is ControlPlane.Harness.Histories.Outcome.Found { Value: { } value })
            {
                return value.Trim('x').Length == 0 ? await WriteThroughAsync(stage, victim) : $"{Wrong} A WRONG VALUE";
            }

            if (response.Outcome is ControlPlane.Harness.Histories.Outcome.Found)
            {
                return $"{Wrong} WITHOUT WHAT WAS ACKNOWLEDGED";
            }

            await Task.Delay(100);
        }

        return $"runs and does not serve; output:\n{stage.Members.LastLines(victim)}";
    }

    /// <summary>
    /// Preserves the incarnation counter. Restoring an old copy of the directory would reset it, which is a different
    /// kind of damage.
    /// </summary>
    private static void PreserveIncarnation(string directory, string kept)
    {
        foreach (var file in Directory.EnumerateFiles(directory, "incarnation", SearchOption.AllDirectories))
        {
            File.Copy(file, Path.Combine(kept, Path.GetRelativePath(directory, file)), overwrite: true);
        }
    }

    // Reads are not enough: a member that lost its incarnation counter may have all new requests dropped as duplicates.
    private static async Task<string> WriteThroughAsync(CaseContext stage, int victim)
    {
        for (var attempt = 0; attempt < 3; attempt++)
        {
            var response = await stage.Run.Group.Clients[victim]
                .WriteAsync("f/through", $"{attempt}", TimeSpan.FromSeconds(5));
            if (response.Outcome is ControlPlane.Harness.Histories.Outcome.Done) return "serves again";
        }

        return $"{Wrong} READS AND SWALLOWS WRITES";
    }

    private static bool IsData(string path) =>
        !path.Contains("/pki/") && !Path.GetFileName(path).StartsWith("lock") && new FileInfo(path).Length > 0;

    private static void Halve(string path)
    {
        var size = WrittenSize(path);
        using var file = new FileStream(path, FileMode.Open);
        file.SetLength(size / 2);
    }

    private static void Flip(string path)
    {
        var bytes = File.ReadAllBytes(path);
        bytes[WrittenSize(path) / 2] ^= 0x10;
        File.WriteAllBytes(path, bytes);
    }

    // Exclude preallocated space that is still zero.
    private static int WrittenSize(string path) =>
        Array.FindLastIndex(File.ReadAllBytes(path), value => value != 0) + 1;

    private static void CopyDirectory(string from, string to)
    {
        Directory.CreateDirectory(to);
        foreach (var directory in Directory.EnumerateDirectories(from, "*", SearchOption.AllDirectories))
        {
            Directory.CreateDirectory(directory.Replace(from, to));
        }

        foreach (var file in Directory.EnumerateFiles(from, "*", SearchOption.AllDirectories))
        {
            File.Copy(file, file.Replace(from, to));
        }
    }
}
