using System.Collections.Immutable;
using ControlPlane.Api.Quantities;

namespace ControlPlane.Agent.Nodes;

/// <summary>A node's resources by name, as Kubernetes quantity strings.</summary>
public sealed record NodeCapacity(ImmutableSortedDictionary<string, string> Resources)
{
    /// <summary>The default capacity of a simulated node.</summary>
    public static readonly NodeCapacity SimulatedDefault = Parse("cpu=32,memory=128Gi,pods=110");

    /// <summary>
    /// Parses <c>cpu=32,memory=128Gi,pods=110</c>. Omitted resources get the defaults of a simulated node.
    /// </summary>
    /// <exception cref="FormatException">The string is invalid. The message shows the expected form.</exception>
    public static NodeCapacity Parse(string text)
    {
        var resources = ImmutableSortedDictionary.CreateBuilder<string, string>(StringComparer.Ordinal);
        resources["cpu"] = "32";
        resources["memory"] = "128Gi";
        resources["pods"] = "110";
        resources["ephemeral-storage"] = "1Ti";
        foreach (var part in text.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries))
        {
            var equals = part.IndexOf('=');
            if (equals <= 0)
            {
                throw new FormatException($"\"{part}\" is not resource=quantity, such as cpu=32,memory=128Gi,pods=110");
            }

            var name = part[..equals];
            var quantity = part[(equals + 1)..];
            if (!Quantity.TryParse(quantity, out _))
            {
                throw new FormatException($"{name}: \"{quantity}\" is not a quantity, such as 32, 500m or 128Gi");
            }

            resources[name] = quantity;
        }

        return new(resources.ToImmutable());
    }
}
