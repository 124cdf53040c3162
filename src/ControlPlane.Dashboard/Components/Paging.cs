namespace ControlPlane.Dashboard.Components;

/// <summary>One page of a long list.</summary>
/// <param name="Requested">The page number, starting at 1. Out of range, it selects the nearest page.</param>
public readonly record struct Paging(int Requested, int Size, int Total)
{
    public int PageCount => Math.Max(1, (Total + Size - 1) / Size);

    public int Number => Math.Clamp(Requested, 1, PageCount);

    public int StartIndex => (Number - 1) * Size;

    public IEnumerable<T> Of<T>(IEnumerable<T> rows) => rows.Skip(StartIndex).Take(Size);
}
