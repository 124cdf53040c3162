using System.Collections;
using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using ControlPlane.Api.Kinds;
using ControlPlane.Api.Records;

namespace ControlPlane.Tests.Api.Views;

public sealed class MissingListTests
{
    [Fact]
    public void Every_list_of_every_view_may_be_absent_or_null()
    {
        var views = KindTable.Rows.Select(row => row.View).OfType<Type>()
            .Select(view => (JsonTypeInfo)view.GetProperty("TypeInfo")!.GetValue(null)!).Append(Shelf.TypeInfo);
        var open = new Stack<JsonTypeInfo>(views);
        var seen = new HashSet<Type>();
        var count = 0;
        while (open.TryPop(out var type))
        {
            if (!seen.Add(type.Type)) continue;
            if (type.ElementType is { } element) open.Push(type.Options.GetTypeInfo(element));
            foreach (var property in type.Properties.Where(property => property is { Get: not null, Set: not null }))
            {
                var list = property.PropertyType;
                open.Push(type.Options.GetTypeInfo(list));
                if (!list.IsGenericType || list.GetGenericTypeDefinition() != typeof(ImmutableArray<>)) continue;
                count++;
                foreach (var json in (string[])["{}", $$"""{"{{property.Name}}":null}"""])
                {
                    var view = JsonSerializer.Deserialize(json, type)!;
                    Assert.Empty((IEnumerable)property.Get!(view)!);
                    Assert.Null(JsonSerializer.SerializeToNode(view, type)![property.Name]);
                }
            }
        }

        Assert.InRange(count, 60, int.MaxValue);
    }

    [Resource("example.dev/v1", "shelves")]
    public sealed record Shelf : Custom<Shelf, ShelfSpec, ShelfSpec>;

    public sealed record ShelfSpec(ImmutableArray<string> Books = default);
}
