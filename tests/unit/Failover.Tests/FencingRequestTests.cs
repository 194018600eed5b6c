using Membership.Links;

namespace Membership.Failover.Tests;

/// <summary>Tests when a client's request has a node fenced, and what answers it (I65). Node 1 asks about node 2.</summary>
public sealed class FencingRequestTests
{
    private const string Copy = "dlm@n2";

    private FailoverTestCluster _cluster = FencingTests.CreateWithFenceDevices(3, "dlm copies=1,2,3");

    private FencingProof? Proof => Assert.Single(_cluster[1].Failover.State.FencingRequests).Proof;

    private List<string> PowerCommands => _cluster.FenceDevices.PowerCommands;

    [Fact]
    public void Absent_node_is_fenced_and_powered_on_again()
    {
        _cluster.FormViews([1, 3]);
        Request(seconds: 5);

        Assert.Equal(FencingProof.NodeDown, Proof);
        Assert.Equal(["1 switches 2 off", "1 switches 2 on"], PowerCommands);
    }

    [Fact]
    public void Expired_lease_and_watchdog_are_no_proof_but_a_confirmation_is()
    {
        _cluster[2].ArmWatchdog(10);
        _cluster.RunForSeconds(1);
        _cluster.FenceDevices.NodesWithUnreachableDevices.Add(2);
        _cluster.FormViews([1, 3]);
        Request();
        Assert.Null(Proof);

        _cluster.ConfirmDown(2);

        Assert.Equal(FencingProof.NodeDown, Proof);
    }

    [Fact]
    public void Member_whose_copy_does_not_stop_is_fenced_and_stays_off_until_that_is_proved()
    {
        _cluster[2].ResourcesThatIgnoreStop.Add(Copy);
        Request(seconds: 20);
        Assert.Equal(["1 switches 2 off"], PowerCommands);

        _cluster.FormViews([1, 3]);
        _cluster.RunForSeconds(5);

        Assert.Equal(FencingProof.NodeDown, Proof);
        Assert.Equal(["1 switches 2 off", "1 switches 2 on"], PowerCommands);
    }

    [Fact]
    public void Member_is_not_fenced_if_the_request_is_withdrawn_in_time()
    {
        Request(seconds: 10);
        Assert.Null(Proof);

        _cluster[1].Failover.OnFencingRequests([]);
        _cluster.RunForSeconds(30);

        Assert.Empty(PowerCommands);
    }

    [Fact]
    public void Member_in_standby_is_not_fenced()
    {
        _cluster.SetStandby(2);
        Request();

        Assert.Equal(FencingProof.CopyStopped, Proof);
        Assert.Empty(PowerCommands);
    }

    [Fact]
    public void Copy_that_is_starting_is_awaited()
    {
        _cluster.SetStandby(2);
        _cluster[2].ResourcesThatHangOnStart.Add(Copy);
        _cluster.SetStandby(2, isOn: false);
        Request();

        Assert.Null(Proof);
        Assert.Empty(PowerCommands);
    }

    [Theory]
    [InlineData(true, FencingProof.CopyStopped)]
    [InlineData(false, FencingProof.NodeDown)]
    public void Departure_is_proof_only_if_the_copy_had_stopped(bool stops, FencingProof proof)
    {
        if (!stops) _cluster[2].ResourcesThatIgnoreStop.Add(Copy);
        _cluster[2].Leave();
        _cluster[2].Depart();
        _cluster.FormViews([1, 3]);
        Request();

        Assert.Equal(proof, Proof);
        Assert.Equal(stops, PowerCommands.Count == 0);
    }

    [Fact]
    public void Higher_node_of_a_pair_waits_for_its_turn()
    {
        _cluster = FencingTests.CreateWithFenceDevices(2, "dlm copies=1,2", quorateAloneCount: 2);
        _cluster.FormViews([2]);
        _cluster[2].Failover.OnFencingRequests([new FencingRequest(1, new NodeId(1), "dlm@n1")]);
        _cluster.RunForSeconds(11);
        Assert.Empty(PowerCommands);

        _cluster.RunForSeconds(5);

        Assert.Equal("2 switches 1 off", PowerCommands[0]);
    }

    private void Request(double seconds = 40)
    {
        _cluster[1].Failover.OnFencingRequests([new FencingRequest(1, new NodeId(2), Copy)]);
        _cluster.RunForSeconds(seconds);
    }
}
