namespace Membership.Bench.AspNet;

/// <summary>The instances of one application.</summary>
internal sealed class Farm(InstanceProcess[] instances) : IDisposable
{
    public InstanceProcess First => instances[0];

    public static async Task<Farm> StartAsync(int size, string system, Func<int, string> getAddress)
    {
        var farm = new Farm([.. Enumerable.Range(0, size).Select(index => new InstanceProcess(system, getAddress(index), $"bench{size}"))]);
        await farm.AskAllAsync("ready");
        await farm.First.AskAsync("fill");
        return farm;
    }

    public Task<double[]> AskAllAsync(string command) => Task.WhenAll(instances.Select(instance => instance.AskAsync(command)));

    public void Dispose()
    {
        foreach (var instance in instances) instance.Dispose();
    }
}
