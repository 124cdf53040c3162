namespace ControlPlane.Store;

/// <summary>The change to a state's hash if some records were replaced, such as by their encrypted form.</summary>
public sealed class HashAdjustment
{
    internal ulong Sum { get; private set; }

    public void Replace(Record present, Record replacement) =>
        Sum += StateHashing.Of(replacement) - StateHashing.Of(present);
}
