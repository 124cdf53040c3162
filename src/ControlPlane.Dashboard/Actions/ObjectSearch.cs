using ControlPlane.Dashboard.Cluster;

namespace ControlPlane.Dashboard.Actions;

/// <summary>Finds objects that match a search query, such as <c>web</c> or <c>drain worker-3</c>.</summary>
internal static class ObjectSearch
{
    private const int FoundMax = 6;

    // Listing an object's actions requires parsing its document, so limit the candidates.
    private const int LooksMax = 50;

    /// <returns>
    /// The best matches first, each with an action if the first word names one of the object's actions.
    /// </returns>
    public static IEnumerable<(ClusterItem Item, ObjectAction? Action)> Find(ClusterSnapshot cluster, string typed)
    {
        var words = typed.Split([' ', '/'], StringSplitOptions.RemoveEmptyEntries);
        ObjectAction? Named(ClusterItem item) => ObjectActions.Of(item.Object, cluster, cluster.Now).FirstOrDefault(
            action => action.Label.StartsWith(words[0], StringComparison.OrdinalIgnoreCase)
                || action.Command.Split(' ').Contains(words[0]) && !Has(item, words[0]));

        // Historical snapshots are read-only.
        var orders = Matching(cluster, cluster.Revision is null ? [.. words.Skip(1)] : []).Take(LooksMax)
            .Select(item => (Item: item, Action: Named(item))).Where(order => order.Action is not null);
        return Matching(cluster, words).Take(FoundMax).Select(item => (item, (ObjectAction?)null))
            .Concat(orders).Take(FoundMax);
    }

    // Shorter names are closer matches, so a Deployment ranks above its pods.
    private static IEnumerable<ClusterItem> Matching(ClusterSnapshot cluster, string[] words) => words.Length == 0 ? []
        : cluster.Items.Where(item => words.All(word => Has(item, word)))
            .OrderBy(item => item.Key.Name.Length).ThenBy(item => item.Key.Name, StringComparer.Ordinal);

    private static bool Has(ClusterItem item, string word) =>
        item.Key.Name.Contains(word, StringComparison.OrdinalIgnoreCase) || item.Key.Namespace == word
            || item.Key.Resource.Kind.Kind.Equals(word, StringComparison.OrdinalIgnoreCase);
}
