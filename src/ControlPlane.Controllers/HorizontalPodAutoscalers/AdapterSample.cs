using System.Text.Json.Nodes;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Controllers.HorizontalPodAutoscalers;

/// <summary>An adapter's response for one <c>Pods</c>, <c>Object</c> or <c>External</c> metric.</summary>
/// <param name="Values">Each item's value, and the name of the object that it describes, if any.</param>
/// <param name="Failure">Why there are no values, or null if there is at least one.</param>
internal sealed record AdapterSample(IReadOnlyList<(string Name, long Milli)> Values, string? Failure = null)
{
    public static AdapterSample None(string failure) => new([], failure);

    /// <param name="list">A MetricValueList or an ExternalMetricValueList.</param>
    /// <param name="api">The API's name in messages.</param>
    public static AdapterSample From(JsonObject list, string api)
    {
        var values = new List<(string, long)>();
        foreach (var item in list.Items("items"))
        {
            // A quantity can also be a JSON number.
            if (!Quantity.TryParse(item["value"]?.ToString() ?? "", out var value))
            {
                var shown = Excerpt.Of(Fields.Show(item["value"]), 40);
                return None($"the {api} returned the value {shown}, which is not a quantity");
            }

            values.Add((item.Text("describedObject", "name"), value.MilliValue));
        }

        return values.Count > 0 ? new(values) : None($"no metrics returned from {api}");
    }
}
