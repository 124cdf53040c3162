namespace ControlPlane.Api.Facts;

/// <summary>
/// Marks the record that defines a kind of <c>controlplane.dev/v1</c>. <c>OwnFactsTests</c> generates
/// <c>controlplane.json</c> from these records, so nothing reflects over them at run time.
/// </summary>
/// <remarks>
/// Each settable property is a field. Its summary is the description, and its position is the protobuf field number.
/// </remarks>
/// <param name="name">The plural, or <c>plural/subresource</c> for the body of a POST to a subresource.</param>
[AttributeUsage(AttributeTargets.Class)]
internal sealed class OwnKindAttribute(string name) : Attribute
{
    public string Name => name;

    public bool IsNamespaced { get; set; } = true;

    /// <summary>Whether clients can only read and delete the objects.</summary>
    public bool IsReadOnly { get; set; }

    /// <summary>The columns after Name. Append <c>:integer</c> to a number, and <c>:wide</c> for -o wide.</summary>
    public string[] Columns { get; set; } = ["Age"];

    /// <summary>The type of a status that the record has no property for.</summary>
    public Type? Status { get; set; }

    /// <summary>The version level that added the kind. Writes are rejected while the version floor is lower.</summary>
    public int Since { get; set; }
}

/// <summary>Describes what the C# type of a field of an <see cref="OwnKindAttribute"/> record does not.</summary>
[AttributeUsage(AttributeTargets.Property)]
internal sealed class FieldAttribute : Attribute
{
    /// <summary>The allowed values of a string.</summary>
    public string[]? OneOf { get; set; }

    /// <summary>The type in <c>schemas.json</c> of the value, or of the elements of a list or map.</summary>
    public string? Schema { get; set; }

    /// <summary>
    /// The version level that added the field. Writes that set it are rejected while the version floor is lower, so it
    /// must not be defaulted.
    /// </summary>
    public int Since { get; set; }
}
