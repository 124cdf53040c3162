namespace ControlPlane.Store.Histories;

/// <summary>A chunk's changes, stored outside the heap. Only readers call it, and never a command.</summary>
public interface IArchivedChunk
{
    /// <summary>Returns exactly the archived changes, or null if they are lost. Thread-safe, and may block.</summary>
    HistorySlot[]? Load();
}
