namespace ControlPlane.Wal.Logs;

/// <summary>The index and term of an entry, which together identify its content.</summary>
public readonly record struct LogPoint(ulong Index, ulong Term)
{
    /// <summary>The position before the first entry.</summary>
    public static readonly LogPoint Zero = new(0, 0);

    public override string ToString() => $"{Index} (term {Term})";
}
