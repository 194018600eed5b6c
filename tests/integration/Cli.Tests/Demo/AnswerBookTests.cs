using Membership.Cli.Demo;

namespace Membership.Cli.Tests.Demo;

public class AnswerBookTests
{
    private static readonly ServiceInstance First = new(1, "7");
    private static readonly ServiceInstance Heir = new(2, "9");
    private readonly AvailabilityTracker _book = new(TimeProvider.System);

    [Fact]
    public void An_heir_takes_over_and_the_gap_between_the_two_is_the_silence()
    {
        Answered(-10, -9, null); // The service has not started yet.
        Answered(0, 1, First);
        Answered(10, 11, null);
        Answered(500, 501, Heir);

        Assert.Equal(Heir, _book.Owner);
        Assert.Equal(new RequestStatistics(2, Failed: 1, SplitBrainResponses: 0, TimeSpan.FromMilliseconds(500)), _book.Statistics);
    }

    [Fact]
    public void Silence_is_counted_while_it_lasts()
    {
        Answered(0, 1, First);
        Answered(13_990, 14_001, null);

        Assert.Equal(new RequestStatistics(1, Failed: 1, SplitBrainResponses: 0, TimeSpan.FromSeconds(14)), _book.Statistics);
    }

    [Fact]
    public void An_answer_of_the_former_owner_counts_when_it_was_asked_for_after_the_heir_had_answered()
    {
        Answered(0, 1, First);
        Answered(20, 21, Heir);
        Answered(15, 22, First); // This request was in flight while the new owner started.
        Answered(30, 31, First);
        Answered(40, 41, Heir);

        Assert.Equal((1, Heir), (_book.Statistics.SplitBrainResponses, _book.Owner));
    }

    [Fact]
    public void A_later_start_on_a_former_node_is_a_new_owner()
    {
        Answered(0, 1, First);
        Answered(10, 11, Heir);
        Answered(20, 21, First with { InstanceId = "12" });

        Assert.Equal((0, 1), (_book.Statistics.SplitBrainResponses, _book.Owner?.Node));
    }

    [Fact]
    public void The_service_knows_its_node_from_its_keeper_and_says_it()
    {
        var start = ServiceInstance.FromHoldVariable("17@/tmp/membership-demo.1.2/n3.state/keeper");

        Assert.Equal(new ServiceInstance(3, "17"), start);
        Assert.Equal(start, ServiceInstance.TryParse(start.Text));
        Assert.Equal(0, ServiceInstance.FromHoldVariable(null).Node);
        Assert.Null(ServiceInstance.TryParse("404 Not Found"));
    }

    private void Answered(int askedMs, int endedMs, ServiceInstance? by) => _book.Add(new RequestResult(Stamp(askedMs), Stamp(endedMs), by));

    private static long Stamp(int milliseconds) => milliseconds * TimeProvider.System.TimestampFrequency / 1000;
}
