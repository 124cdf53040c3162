using ControlPlane.Api.Kinds.Leases;
using ControlPlane.Api.Kinds.Services;
using ControlPlane.Dashboard.Objects;
using ControlPlane.Health.Objects;

namespace ControlPlane.Dashboard.Actions;

/// <summary>Finds objects of any kind that match a query, such as <c>svc web</c> or <c>drain worker-3</c>.</summary>
internal static class ObjectSearch
{
    private const int ResultsMax = 8;

    // Listing an object's actions requires parsing its document, so limit the candidates.
    private const int CandidatesMax = 50;

    /// <returns>
    /// The best matches first, each with an action if the first word names one of the object's actions.
    /// </returns>
    public static IEnumerable<(ResourceObject Item, ObjectAction? Action)> Find(
        ClusterSnapshot cluster, ObjectCatalog catalog, string query)
    {
        var words = query.Split([' ', '/'], StringSplitOptions.RemoveEmptyEntries);
        var all = cluster.Items.Where(item => item.Pod is not null || !catalog.Lists.ContainsKey(item.Key.Resource))
            .Select(item => item.Object).Concat(catalog.Lists.Values.SelectMany(list => list));
        ObjectAction? Named(ResourceObject item) => ObjectActions.Of(item, cluster, cluster.Now).FirstOrDefault(
            action => action.Label.StartsWith(words[0], StringComparison.OrdinalIgnoreCase)
                || action.Command.Split(' ').Contains(words[0]) && !Has(item, words[0]));

        // Historical snapshots are read-only.
        var commands = Matching(all, cluster.Revision is null ? [.. words.Skip(1)] : []).Take(CandidatesMax)
            .Select(item => (Item: item, Action: Named(item))).Where(order => order.Action is not null);
        return Matching(all, words).Take(ResultsMax).Select(item => (item, (ObjectAction?)null))
            .Concat(commands).Take(ResultsMax);
    }

    // Shorter names are closer matches, so a Deployment ranks above its pods.
    private static IEnumerable<ResourceObject> Matching(IEnumerable<ResourceObject> all, string[] words) =>
        words.Length == 0 ? [] : all.Where(item => words.All(word => Has(item, word)))
            .OrderByDescending(item => words.Any(word => item.Name.Contains(word, StringComparison.OrdinalIgnoreCase)))
            .ThenBy(item => item.Name.Length).ThenBy(item => item.Name, StringComparer.Ordinal)
            .ThenBy(item => item.Resource == Endpoints.Resource || item.Resource == Lease.Resource)
            .ThenBy(item => item.Resource.Group != "apps")
            .ThenBy(item => item.Resource.Plural, StringComparer.Ordinal)
            .ThenBy(item => item.Namespace, StringComparer.Ordinal);

    private static bool Has(ResourceObject item, string word) =>
        item.Name.Contains(word, StringComparison.OrdinalIgnoreCase) || item.Namespace == word
            || item.Resource.Kind.Kind.Equals(word, StringComparison.OrdinalIgnoreCase)
            || item.Resource.ShortNames.Contains(word);
}
