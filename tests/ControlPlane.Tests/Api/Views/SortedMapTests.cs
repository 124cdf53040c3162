using System.Collections.Immutable;
using ControlPlane.Api.Kinds.Pods;
using ControlPlane.Api.Views;

namespace ControlPlane.Tests.Api.Views;

public sealed class SortedMapTests
{
    [Theory]
    [InlineData("labels")]
    [InlineData("annotations")]
    public void A_view_writes_its_metadata_maps_in_key_order(string map)
    {
        var keys = Enumerable.Range(10, 20).Select(number => $"k{number}").ToList();
        var entries = keys.ToImmutableDictionary(key => key);
        var document = KindJson.ToDocument(new Pod { Metadata = new() { Labels = entries, Annotations = entries } });
        Assert.Equal(keys, document["metadata"]![map]!.AsObject().Select(entry => entry.Key));
    }
}
