using System.Collections.Immutable;
using System.Text.Json.Serialization;
using ControlPlane.Api.Views;

namespace ControlPlane.Tests.Api.Views;

public sealed class ListSupportTests
{
    [Fact]
    public void Every_list_of_a_built_in_view_is_compiled_into_the_native_binary()
    {
        var elements = typeof(KindJson).Assembly.GetTypes()
            .Where(type => type.IsSubclassOf(typeof(JsonSerializerContext))).SelectMany(type => type.GetProperties())
            .SelectMany(property => property.PropertyType.GenericTypeArguments)
            .Where(type => type.IsGenericType && type.GetGenericTypeDefinition() == typeof(ImmutableArray<>))
            .Select(list => list.GenericTypeArguments[0]).ToHashSet();

        Assert.Contains(typeof(int), elements);
        Assert.All(elements, element => Assert.NotNull(ListSupport.Precompiled(element)));
    }
}
