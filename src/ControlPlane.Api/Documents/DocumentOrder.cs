using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;

namespace ControlPlane.Api.Documents;

/// <summary>Sorts field paths by where their fields appear in a document.</summary>
internal static class DocumentOrder
{
    /// <summary>
    /// Returns an ordinal sort key. A path that is not in the document sorts with its closest existing ancestor.
    /// </summary>
    /// <param name="path">
    /// A path in the format of <see cref="FieldPath"/>, such as <c>spec.containers[0].name</c>.
    /// </param>
    public static string KeyOf(JsonNode? node, string path)
    {
        var key = new StringBuilder();
        foreach (var step in path.Split(['.', '[', ']'], StringSplitOptions.RemoveEmptyEntries))
        {
            var index = node switch
            {
                JsonObject members => members.IndexOf(step),
                JsonArray items when int.TryParse(step, CultureInfo.InvariantCulture, out var at)
                    && at < items.Count => at,
                _ => -1,
            };
            if (index < 0) break;
            key.Append(CultureInfo.InvariantCulture, $"{index:D7}");
            node = node![index];
        }

        return key.ToString();
    }
}
