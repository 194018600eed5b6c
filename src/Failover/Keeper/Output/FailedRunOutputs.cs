using Membership.KeeperContract;

namespace Membership.Keeper.Output;

/// <summary>The output of the last failed run of each resource, in memory. Beyond the limit, the oldest is dropped. Thread-safe.</summary>
internal sealed class FailedRunOutputs
{
    private readonly OrderedDictionary<string, RunOutput> _outputs = [];

    public void Add(string resource, RunOutput output)
    {
        lock (_outputs)
        {
            _outputs.Remove(resource);
            if (_outputs.Count == KeeperDirectory.ResourcesMax) _outputs.RemoveAt(0);
            _outputs.Add(resource, output);
        }
    }

    /// <summary>Forgets an earlier failure, because the resource has failed again before it could print anything.</summary>
    public void Remove(string resource)
    {
        lock (_outputs) _outputs.Remove(resource);
    }

    public RunOutput? Find(string resource)
    {
        lock (_outputs) return _outputs.GetValueOrDefault(resource);
    }
}
