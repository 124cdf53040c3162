namespace ControlPlane.Health.Surveys;

/// <summary>Reads API objects for a check. That needs a quorum, and a failure must not hide other checks.</summary>
internal static class ObjectReads
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(20);

    /// <param name="orElse">Returns the result for an error's message.</param>
    public static async Task<T> RunAsync<T>(
        Func<CancellationToken, Task<T>> read, Func<string, T> orElse, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(Timeout);
        try
        {
            return await read(timeout.Token);
        }
        catch (Exception failure) when (failure is ApiException or IOException)
        {
            return orElse(failure.Message);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return orElse($"no response within {Timeout.TotalSeconds} s");
        }
    }

    /// <param name="error">Null if nothing was read because there is no leader.</param>
    public static Symptom NotChecked(string? error)
    {
        var remedy = error is null ? "restore the quorum"
            : "correct the other findings, and run it again as an administrator";
        return new("the objects", "were not checked", remedy)
        {
            Detail = error is null ? "not checked without a leader" : $"not checked: {error}",
        };
    }
}
