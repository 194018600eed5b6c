using System.Globalization;
using Membership.Cli.History;
using Membership.Cli.Run;
using Membership.V1;
using Microsoft.Extensions.Time.Testing;

namespace Membership.Cli.Tests;

/// <summary>
/// Tests the parsing of time arguments. The test clock shows Saturday, 2026-12-26 12:00 in the Central European time zone.
/// </summary>
public sealed class TimeArgumentTests
{
    private const string Noon = "2026-12-26T11:00:00Z";

    [Theory]
    [InlineData("2026-12-20 11:26:18", "2026-12-20T10:26:18Z")]
    [InlineData("2026-12-20T11:26:18", "2026-12-20T10:26:18Z")]
    [InlineData("2026-12-20T11:26", "2026-12-20T10:26:00Z")]
    [InlineData("2026-12-20T11:26:18Z", "2026-12-20T11:26:18Z")]
    [InlineData("2026-12-20T11:26:18.1230000+00:00", "2026-12-20T11:26:18.123Z")]
    [InlineData("2026-12-20T11:26:18,5-0500", "2026-12-20T16:26:18.5Z")]
    [InlineData("2026-12-20T11:26-05:00", "2026-12-20T16:26:00Z")]
    [InlineData("2026-12-20 11:26 +05:30", "2026-12-20T05:56:00Z")]
    [InlineData("2026-12-20 11:26 Asia/Tokyo", "2026-12-20T02:26:00Z")]
    [InlineData("2026-07-01 12:00", "2026-07-01T10:00:00Z")]
    [InlineData("2026-12-20", "2026-12-19T23:00:00Z")]
    [InlineData("2026/12/20 3:12 PM", "2026-12-20T14:12:00Z")]
    [InlineData("20.12.2026", "2026-12-19T23:00:00Z")]
    [InlineData("12/20/2026 12:30am", "2026-12-19T23:30:00Z")]
    [InlineData("Dec 26 10:00:00", "2026-12-26T09:00:00Z")]
    [InlineData("Dec  6 10:00:00.250000", "2026-12-06T09:00:00.25Z")]
    [InlineData("Dec 26 23:00:00", "2026-12-26T22:00:00Z")]
    [InlineData("Mar 3", "2026-03-02T23:00:00Z")]
    [InlineData("Feb 29 10:00", "2024-02-29T09:00:00Z")]
    [InlineData("Sat 2026-12-26 10:00:00 CET", "2026-12-26T09:00:00Z")]
    [InlineData("Sat Dec 26 10:00:00 UTC 2026", "2026-12-26T10:00:00Z")]
    [InlineData("Sat, 26 Dec 2026 10:00:00 GMT", "2026-12-26T10:00:00Z")]
    [InlineData("2026-10-25 02:30 CEST", "2026-10-25T00:30:00Z")]
    [InlineData("2026-10-25 02:30 +01:00", "2026-10-25T01:30:00Z")]
    [InlineData("03:12", "2026-12-26T02:12:00Z")]
    [InlineData("13:00", "2026-12-25T12:00:00Z")]
    [InlineData("3pm", "2026-12-25T14:00:00Z")]
    [InlineData("10:30Z", "2026-12-26T10:30:00Z")]
    [InlineData("today", "2026-12-25T23:00:00Z")]
    [InlineData("yesterday", "2026-12-24T23:00:00Z")]
    [InlineData("Yesterday 10:00", "2026-12-25T09:00:00Z")]
    [InlineData("now", Noon)]
    [InlineData("300", "2026-12-26T10:55:00Z")]
    [InlineData("1d", "2026-12-25T11:00:00Z")]
    [InlineData("7d", "2026-12-19T11:00:00Z")]
    [InlineData("1h30m", "2026-12-26T09:30:00Z")]
    [InlineData("-2h", "2026-12-26T09:00:00Z")]
    [InlineData("2 days ago", "2026-12-24T11:00:00Z")]
    [InlineData("10min", "2026-12-26T10:50:00Z")]
    [InlineData("@1798280043", "2026-12-26T10:14:03Z")]
    public void Supported_time_formats_parse_to_the_expected_instant(string text, string expected) =>
        Assert.Equal(ToUnixMs(expected), Parse(text));

    [Theory]
    [InlineData("")]
    [InlineData("soon")]
    [InlineData("UTC")]
    [InlineData("Monday")]
    [InlineData("0312")]
    [InlineData("2026")]
    [InlineData("20261220")]
    [InlineData("1798280043")]
    [InlineData("20.12")]
    [InlineData("1h30")]
    [InlineData("1M")]
    [InlineData("+2h")]
    [InlineData("25:00")]
    [InlineData("10:00:0")]
    [InlineData("13:00 pm")]
    [InlineData("10:00-11:00")]
    [InlineData("10:00 11:00")]
    [InlineData("05/06/2026")]
    [InlineData("12/20")]
    [InlineData("26-12-20")]
    [InlineData("2026-02-30")]
    [InlineData("Fri 2026-12-26 10:00")]
    [InlineData("2026-12-20 10:00 EST")]
    [InlineData("2026-12-20 10:00 CEST")]
    [InlineData("2026-12-20 10:00 +25:00")]
    [InlineData("2026-12-20 10:00 UTC +01:00")]
    [InlineData("2026-12-20 10:00 Nowhere/Land")]
    [InlineData("2026-03-29 02:30")]   // This time is skipped when daylight saving time starts.
    [InlineData("2026-10-25 02:30")]   // This time occurs twice when daylight saving time ends.
    public void Invalid_or_ambiguous_time_is_a_usage_error(string text) =>
        Assert.Equal(ExitCode.Usage, Assert.Throws<CliException>(() => Parse(text)).Entry.ExitCode);

    [Theory]
    [InlineData("23:00", "2026-10-25T11:00:00Z", "2026-10-24T21:00:00Z")]   // The UTC offset changed between that time and now.
    [InlineData("Dec 31 23:00:00", "2027-01-02T11:00:00Z", "2026-12-31T22:00:00Z")]
    public void Time_without_a_date_or_year_resolves_to_its_most_recent_occurrence(string text, string now, string expected) =>
        Assert.Equal(ToUnixMs(expected), Parse(text, now));

    [Fact]
    public async Task History_range_never_ends_before_it_starts()
    {
        List<GetHistoryRequest> requests = [];
        var daemon = new FakeDaemon { Status = SampleClusterStatuses.Healthy(), OnGetHistory = RecordRequest };
        var setup = new MbrSetup(FakeConnector.ForDaemon(daemon)) { Time = CreateBerlinClock(Noon) };

        var open = await MbrRun.RunWithSetupAsync(setup, "history", "--since", "11:00", "--until", "13:00");
        var reversed = await MbrRun.RunWithSetupAsync(setup, "history", "--since", "1h", "--until", "2h");

        Assert.Equal((ExitCode.Ok, ExitCode.Usage), (open.ExitCode, reversed.ExitCode));
        var range = Assert.Single(requests);
        Assert.Equal((ToUnixMs("2026-12-26T10:00:00Z"), ToUnixMs("2026-12-26T12:00:00Z")), (range.FromUnixMs, range.ToUnixMs));

        GetHistoryResponse RecordRequest(GetHistoryRequest request)
        {
            requests.Add(request);
            return new GetHistoryResponse { Node = "n1" };
        }
    }

    private static long Parse(string text, string now = Noon) => TimeArgument.Parse(
        new CliHost(Stream.Null, Stream.Null, Stream.Null) { Connector = new FakeConnector(), Time = CreateBerlinClock(now) }, "--at",
        text);

    private static long ToUnixMs(string text) => DateTimeOffset.Parse(text, CultureInfo.InvariantCulture).ToUnixTimeMilliseconds();

    private static FakeTimeProvider CreateBerlinClock(string now)
    {
        var summerTime = TimeZoneInfo.AdjustmentRule.CreateAdjustmentRule(
            DateTime.MinValue.Date, DateTime.MaxValue.Date, TimeSpan.FromHours(1), LastSunday(month: 3, hour: 2),
            LastSunday(month: 10, hour: 3));
        var clock = new FakeTimeProvider(DateTimeOffset.FromUnixTimeMilliseconds(ToUnixMs(now)));
        clock.SetLocalTimeZone(TimeZoneInfo.CreateCustomTimeZone("Berlin", TimeSpan.FromHours(1), "Berlin", "CET", "CEST", [summerTime]));
        return clock;
    }

    private static TimeZoneInfo.TransitionTime LastSunday(int month, int hour) =>
        TimeZoneInfo.TransitionTime.CreateFloatingDateRule(DateTime.MinValue.AddHours(hour), month, 5, DayOfWeek.Sunday);
}
