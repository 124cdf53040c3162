using System.Collections.Concurrent;
using System.IO.Compression;
using ControlPlane.Api.Kinds.Jobs;
using ControlPlane.Builds.Sources;
using ControlPlane.Cli.Runtime;

namespace ControlPlane.Cli.Jobs;

/// <summary><c>job fetch</c>: copies each task's result into a directory of its own. Overwrites nothing.</summary>
internal sealed class ResultFetcher(Cluster cluster, Terminal terminal)
{
    // Hides the round trips of small results.
    private const int ConcurrentMax = 4;

    private const int BufferBytes = 256 << 10;

    /// <param name="indexes">Null for all.</param>
    public async Task<int> FetchAsync(string name, string target, IndexSet? indexes, CancellationToken stop)
    {
        var job = await new JobStore(cluster.Client, cluster.Namespace).GetAsync(name, stop);
        indexes ??= job.Indexes;
        if (indexes.Except(job.Indexes) is { Count: > 0 } unknown)
        {
            throw new InputException($"--index: job {name} has no task {unknown}; choose from {job.Indexes}");
        }

        var results = await JobResults.ListAsync(cluster, job, stop);
        var wanted = results.Stored.FindAll(result => indexes.Contains(result.Id.Index));
        var errors = new ConcurrentDictionary<int, string>();
        var options = new ParallelOptions { MaxDegreeOfParallelism = ConcurrentMax, CancellationToken = stop };
        await Parallel.ForEachAsync(wanted, options, async (result, _) =>
        {
            try
            {
                await FetchAsync(result, target, stop);
            }
            catch (Exception failure)
                when (failure is IOException or InvalidDataException or ApiException or HttpRequestException)
            {
                errors[result.Id.Index] = failure.Message;
            }
        });
        terminal.Out.WriteLine($"Fetched {wanted.Count - errors.Count} of {indexes.Count} results into {target}");
        if (IndexSet.From(wanted.Where(one => one.Id.IsRunning).Select(one => one.Id.Index)) is { Count: > 0 } running)
        {
            terminal.Error.WriteLine($"warning: tasks {running} are running, so their files may be incomplete");
        }

        // A task that failed before its start has no result, so only a silent node makes that an error.
        var expected = results.Errors.Count == 0 ? results.Missing
            : results.Missing.Union(job.Failed.Except(IndexSet.From(wanted.Select(result => result.Id.Index))));
        var missing = IndexSet.From(expected.Items.Where(indexes.Contains));
        var details = errors.OrderBy(error => error.Key).Select(error => $"task {error.Key}: {error.Value}").ToList();
        if (missing.Count > 0)
        {
            var lost = $"tasks {missing}: expired, or lost with a node; run `controlplane job retry {name}`";
            details.AddRange(results.Errors.DefaultIfEmpty(lost));
        }

        if (details.Count == 0) return ExitCode.Success;
        throw new UserException($"cannot fetch tasks {missing.Union(IndexSet.From(errors.Keys))}", details);
    }

    private async Task FetchAsync(StoredResult result, string target, CancellationToken stop)
    {
        var id = result.Id;
        var suffix = id.HasSucceeded ? "" : $".failed-{id.PodUid.ToString()[^5..]}";
        if (id.IsRunning) suffix = $".running-{TimeProvider.System.GetUtcNow():yyyyMMdd'T'HHmmss.fff}";
        var directory = Path.GetFullPath(Path.Combine(target, $"{id.Index}{suffix}"));
        if (Path.Exists(directory))
        {
            var marker = Path.Combine(directory, FileSelection.ResultMarker);
            if (File.Exists(marker) && BoundedInput.ReadLines(marker).Contains($"{id}")) return;
            throw new IOException($"{directory} exists, and is not from this run; move it, or fetch elsewhere");
        }

        var partial = Directory.CreateDirectory(Path.Combine(target, $".partial-{Guid.NewGuid():n}")).FullName;
        try
        {
            using var response = await cluster.Connection.SendAsync(
                HttpMethod.Get, result.Url, accept: "*/*", cancellationToken: stop);
            var files = new ResultArchive(partial);
            await StreamPipe.RunAsync(output => response.Content.CopyToAsync(output, stop), input => Task.Run(() =>
            {
                var buffered = new BufferedStream(input, BufferBytes);
                using var archive = new GZipStream(buffered, CompressionMode.Decompress, leaveOpen: true);
                files.Extract(new BufferedStream(archive, BufferBytes));
                input.CopyTo(Stream.Null);
            }, stop));
            await File.WriteAllTextAsync(Path.Combine(partial, FileSelection.ResultMarker), $"{id}\n", stop);
            AtomicFile.PublishDirectory(partial, directory);
            terminal.Error.WriteLines(files.Warnings.Select(warning => $"warning: task {id.Index}: {warning}"));
        }
        finally
        {
            if (Directory.Exists(partial)) Directory.Delete(partial, recursive: true);
        }
    }
}
