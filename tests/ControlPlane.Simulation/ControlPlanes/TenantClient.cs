using System.Text;
using ControlPlane.Api.Patches;

namespace ControlPlane.Simulation.ControlPlanes;

/// <summary>Makes and logs a tenant's writes in one namespace. Its JSON has single quotes.</summary>
internal sealed class TenantClient(
    IResourceClient api, string @namespace, SimulatedTime time, SeededRandom random, Action<string> log)
{
    /// <summary>Acts at random intervals. An object that is missing or exists already only ends that action.</summary>
    public async Task RepeatAsync(TimeSpan end, int pauseSecondsMax, Func<Task> act)
    {
        while (time.Elapsed < end)
        {
            try
            {
                await act();
            }
            catch (ApiException rejection) when (rejection.Status.Code is 404 or 409)
            {
                log($"tenant: {rejection.Message}");
            }

            await time.PauseAsync(TimeSpan.FromMilliseconds(random.Between(200, pauseSecondsMax * 1_000)), default);
        }
    }

    public Task<ResourceObject> CreateAsync(ResourceDescriptor resource, string document)
    {
        log($"tenant: creates {resource.Plural} in {@namespace}: {document.ReplaceLineEndings("")}");
        return api.CreateAsync(resource, NamespaceOf(resource), Json(document), WriteQuery.Default, default);
    }

    public Task PatchAsync(ResourceDescriptor resource, string name, string patch)
    {
        log($"tenant: changes {resource.Plural} {name}: {patch}");
        return api.PatchAsync(KeyOf(resource, name), null, PatchKind.Merge, Json(patch), WriteQuery.Default, default);
    }

    public Task DeleteAsync(ResourceDescriptor resource, string name)
    {
        log($"tenant: deletes {resource.Plural} {name}");
        return api.DeleteAsync(KeyOf(resource, name), DeleteQuery.Default, default);
    }

    public ResourceKey KeyOf(ResourceDescriptor resource, string name) => new(resource, NamespaceOf(resource), name);

    private static byte[] Json(string text) => Encoding.UTF8.GetBytes(text.Replace('\'', '"'));

    private string? NamespaceOf(ResourceDescriptor resource) => resource.IsNamespaced ? @namespace : null;
}
