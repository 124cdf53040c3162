namespace ControlPlane.Api.FieldManagement;

/// <summary>Bounds the number of update entries, so that clients with changing names cannot bloat an object.</summary>
internal static class UpdaterLimit
{
    private const int CountMax = 10;

    private const string Bucket = "ancient-changes";

    /// <summary>Merges the oldest update entries into one entry per API version until few enough are left.</summary>
    public static void Enforce(List<ManagedEntry> entries)
    {
        if (entries.Count <= CountMax) return;
        var updaters = entries.FindAll(entry => !entry.IsApply);
        updaters.Sort(ManagedEntry.Compare);
        var excess = updaters.Count - CountMax;
        var oldest = new Dictionary<string, int>(StringComparer.Ordinal);
        var buckets = updaters.Index().Where(one => one.Item is { Manager: Bucket, Subresource: "" })
            .DistinctBy(one => one.Item.ApiVersion).ToDictionary(one => one.Item.ApiVersion, one => one.Index);
        for (var i = 0; i < updaters.Count && excess > 0; i++)
        {
            var entry = updaters[i];
            if (oldest.TryAdd(entry.ApiVersion, i)) continue;
            var first = oldest[entry.ApiVersion];
            var target = buckets.GetValueOrDefault(entry.ApiVersion, first);
            var source = target == i ? first : i;
            var fields = updaters[target].Fields.Union(updaters[source].Fields);
            updaters[target] = new(Bucket, IsApply: false, entry.ApiVersion, "", entry.Time, fields);
            updaters[source] = updaters[source].With(FieldSet.Empty);
            excess--;
        }

        entries.RemoveAll(entry => !entry.IsApply);
        entries.AddRange(updaters);
    }
}
