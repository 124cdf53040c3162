using ControlPlane.Dashboard.Cluster;

namespace ControlPlane.Dashboard.Actions;

/// <summary>Finds objects that match a search query, such as <c>web</c> or <c>drain worker-3</c>.</summary>
internal static class ObjectSearch
{
    private const int ResultsMax = 6;

    // Listing an object's actions requires parsing its document, so limit the candidates.
    private const int CandidatesMax = 50;

    /// <returns>
    /// The best matches first, each with an action if the first word names one of the object's actions.
    /// </returns>
    public static IEnumerable<(ClusterItem Item, ObjectAction? Action)> Find(ClusterSnapshot cluster, string query)
    {
        var words = query.Split([' ', '/'], StringSplitOptions.RemoveEmptyEntries);
        ObjectAction? Named(ClusterItem item) => ObjectActions.Of(item.Object, cluster, cluster.Now).FirstOrDefault(
            action => action.Label.StartsWith(words[0], StringComparison.OrdinalIgnoreCase)
                || action.Command.Split(' ').Contains(words[0]) && !Has(item, words[0]));

        // Historical snapshots are read-only.
        var commands = Matching(cluster, cluster.Revision is null ? [.. words.Skip(1)] : []).Take(CandidatesMax)
            .Select(item => (Item: item, Action: Named(item))).Where(order => order.Action is not null);
        return Matching(cluster, words).Take(ResultsMax).Select(item => (item, (ObjectAction?)null))
            .Concat(commands).Take(ResultsMax);
    }

    // Shorter names are closer matches, so a Deployment ranks above its pods.
    private static IEnumerable<ClusterItem> Matching(ClusterSnapshot cluster, string[] words) => words.Length == 0 ? []
        : cluster.Items.Where(item => words.All(word => Has(item, word)))
            .OrderBy(item => item.Key.Name.Length).ThenBy(item => item.Key.Name, StringComparer.Ordinal);

    private static bool Has(ClusterItem item, string word) =>
        item.Key.Name.Contains(word, StringComparison.OrdinalIgnoreCase) || item.Key.Namespace == word
            || item.Key.Resource.Kind.Kind.Equals(word, StringComparison.OrdinalIgnoreCase);
}
