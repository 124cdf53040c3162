using System.Text;
using System.Text.Json;
using ControlPlane.Api.Kinds.Pods;

namespace ControlPlane.Tests.Api.Views;

public sealed class SharedPartTests
{
    [Fact]
    public void Equal_parts_are_shared_and_a_pod_never_gets_the_parts_of_another()
    {
        // More than there are slots, and other tests use these meanwhile.
        const int count = 5_000;
        var sharedCount = 0;
        for (var number = 0; number < count; number++)
        {
            var json = Encoding.UTF8.GetBytes($$"""
                {"metadata":{"labels":{"n":"{{number}}"},"ownerReferences":null},
                 "spec":{"containers":[ {"name":"]}","image":"{{number}}"} ],"nodeName":"behind"} }
                """);
            var first = JsonSerializer.Deserialize(json, Pod.TypeInfo)!;
            var second = JsonSerializer.Deserialize(new MemoryStream(json), Pod.TypeInfo)!;
            Assert.All([first, second], pod => Assert.Equal(($"{number}", $"{number}", "behind"),
                (pod.Metadata.Labels!["n"], pod.Spec.Containers[0].Image, pod.Spec.NodeName)));
            if (ReferenceEquals(first.Spec.Containers[0], second.Spec.Containers[0])
                && ReferenceEquals(first.Metadata.Labels, second.Metadata.Labels)) sharedCount++;
        }

        Assert.InRange(sharedCount, count / 2, count);
    }
}
