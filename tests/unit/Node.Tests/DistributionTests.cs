using Membership.Distribution;
using Membership.Failover;
using Membership.Quorum;
using Xunit;

namespace Membership.Node.Tests;

/// <summary>Tests the distribution of the managed configuration on the complete protocol stack of a single node.</summary>
public sealed class DistributionTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);
    private static readonly Bundle Desired = new([1]), Superseded = new([2]);

    private readonly TestCluster _cluster = new(1);

    public DistributionTests()
    {
        _cluster.StartAndFormRing();
        _cluster.RunFor(Second);
    }

    private TestHost Host => _cluster[1];

    private string ActiveResource => Assert.Single(Host.Core.Resources.Resources).Spec.Name;

    [Fact]
    public void Failed_read_of_the_only_copy_of_a_bundle_is_retried()
    {
        ApplyDesiredBundle();

        CompleteTask<DistributionTask.Load>(new DistributionTaskResult(Loaded: null));

        CompleteTask<DistributionTask.Load>(new DistributionTaskResult(Loaded: Desired));
        CompleteTask<DistributionTask.Install>(default);
    }

    [Fact]
    public void Superseded_file_does_not_replace_the_active_resources()
    {
        ApplyDesiredBundle();
        ReadFile(Desired, "new");
        Assert.Equal("new", ActiveResource);

        ReadFile(Superseded, "old");

        Assert.Equal("new", ActiveResource);
    }

    private void ApplyDesiredBundle()
    {
        Host.Core.ApplyBundle(_cluster.Now, new BundleProposal(new DesiredVersion(1, Desired.Digest, "root"), Desired), Host);
        CompleteTask<DistributionTask.Stage>(default);
        _cluster.RunFor(Second);
    }

    private void CompleteTask<TTask>(DistributionTaskResult result) where TTask : DistributionTask
    {
        Assert.True(_cluster.RunUntil(() => Host.DistributionTasks.Count > 0, Second * 5), $"no {typeof(TTask).Name} task");
        Host.Core.OnDistributionTaskDone(_cluster.Now, Assert.IsType<TTask>(Host.DistributionTasks.Dequeue()), result, Host);
    }

    private void ReadFile(Bundle installedFrom, string resource)
    {
        var origin = new FileOrigin(IsManaged: true, installedFrom.Digest);
        Host.Core.OnFileRead(_cluster.Now, file: null, "", [new ResourceSpec(resource, "process", "{}")], Host, origin);
        _cluster.RunFor(Second);
    }
}
