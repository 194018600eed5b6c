using System.Collections.Concurrent;
using System.Threading.Channels;
using Membership.Distribution;

namespace Membership.Daemon.Configuration.Install;

/// <summary>Passes the tasks and results of the configuration's distribution from the ring thread to other threads.</summary>
internal sealed class DistributionQueue
{
    /// <summary>
    /// The number of waiting tasks at which further proposals and key steps are dropped, so that their senders time out. The node issues
    /// only one task of any other kind at a time, and that task is never dropped.
    /// </summary>
    private const int ProposalsMax = 16;

    private readonly Channel<DistributionTask> _tasks = Channel.CreateBounded<DistributionTask>(ProposalsMax + 1);
    private readonly ConcurrentDictionary<string, TaskCompletionSource<ApplyResult>> _applies = new();

    public ChannelReader<DistributionTask> Tasks => _tasks.Reader;

    public void Enqueue(DistributionTask task)
    {
        if (task is not (DistributionTask.Stage or DistributionTask.ChangeKeys) || Tasks.Count < ProposalsMax) _tasks.Writer.TryWrite(task);
    }

    /// <summary>Returns the result of an apply or of a change of keys. Call this on the ring thread, before the request begins.</summary>
    /// <param name="isNew">False if the same request is in progress already.</param>
    public Task<ApplyResult> AwaitResult(string digest, out bool isNew)
    {
        isNew = _applies.TryAdd(digest, new TaskCompletionSource<ApplyResult>(TaskCreationOptions.RunContinuationsAsynchronously));
        return _applies[digest].Task;
    }

    public void Complete(ApplyResult result)
    {
        if (_applies.TryRemove(result.Digest, out var waiting)) waiting.SetResult(result);
    }
}
