using Membership.Configuration;
using Membership.Daemon.Alerts;

namespace Membership.Daemon.Tests.Alerts;

/// <summary>Tests the events that a daemon saves when it stops.</summary>
public sealed class AlertRestartTests : IDisposable
{
    private readonly AlertCluster _cluster = new(1, 2, 3);
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("alerts");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public void Rolling_restart_while_the_receiver_is_down_loses_nothing()
    {
        _cluster.Answer = static (_, _) => false;
        _cluster.Observe("a");
        _cluster.Run(seconds: 10);
        foreach (var node in (int[])[1, 2, 3]) _cluster.Restart(node);

        _cluster.Answer = static (_, _) => true;
        _cluster.Run(seconds: 700);

        Assert.Equal(["n1: a"], _cluster.Delivered);
    }

    [Fact]
    public void Saved_event_that_another_member_has_delivered_is_not_repeated()
    {
        _cluster.Observe("a");
        _cluster.Run(seconds: 1);

        _cluster.Restart(1, seconds: 30);
        _cluster.Run(seconds: 700);

        Assert.Equal(["n2: a"], _cluster.Delivered);
        Assert.Equal(0, _cluster[1].DroppedCount);
    }

    [Fact]
    public void Downtime_counts_toward_the_limit_of_the_retries()
    {
        _cluster.Observe("a", 1);
        _cluster.Run(seconds: 1);

        _cluster.Restart(1, seconds: 600);
        _cluster.Run(seconds: 700);

        Assert.Empty(_cluster.Attempts);
        Assert.Equal(1, _cluster[1].DroppedCount);
    }

    [Fact]
    public void File_returns_its_events_once()
    {
        var moved = new AlertEvent(AlertKinds.ResourceMoved, "key", DateTimeOffset.UnixEpoch, "web", "moved") { Detail = "x", Node = "n2" };
        var file = new WaitingAlertsFile(_directory.FullName, Assert.Fail);

        file.Save([new("ops", moved)]);

        Assert.Equal([new WaitingAlert("ops", moved)], file.Take());
        Assert.Empty(file.Take());
    }

    [Fact]
    public async Task Open_incidents_are_stored_until_they_end()
    {
        var file = new OpenIncidentsFile(_directory.FullName, Assert.Fail);
        var open = new V1.AlertReport { Episodes = { new V1.ProblemEpisode { Problem = "disk-low:n3", BeganUnixMs = 1 } } };

        file.Update(open);
        await file.Writing;
        Assert.Equal(open, new OpenIncidentsFile(_directory.FullName, Assert.Fail).Read());
        file.Update(new());
        await file.Writing;

        Assert.Empty(_directory.GetFiles());
    }

    [Fact]
    public void Damaged_file_of_open_incidents_is_reported()
    {
        List<string> errors = [];
        File.WriteAllBytes(Path.Join(_directory.FullName, OpenIncidentsFile.Name), [0xff]);

        Assert.Empty(new OpenIncidentsFile(_directory.FullName, errors.Add).Read().Episodes);

        Assert.Single(errors);
    }

    [Theory]
    [InlineData("")]
    [InlineData("""[{"receiver":"ops"}]""")]
    [InlineData("""[{"receiver":"ops","event":null}]""")]
    public void Damaged_file_is_reported_and_removed(string content)
    {
        List<string> errors = [];
        File.WriteAllText(Path.Join(_directory.FullName, WaitingAlertsFile.Name), content);

        Assert.Empty(new WaitingAlertsFile(_directory.FullName, errors.Add).Take());

        Assert.Single(errors);
        Assert.Empty(_directory.GetFiles());
    }
}
