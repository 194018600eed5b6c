using Grpc.Core;
using Membership.Daemon.Streams;
using Membership.Grpc.Errors;
using Proto = Membership.V1;

namespace Membership.Daemon.Problems;

/// <summary>
/// Implements ProblemService from proto/membership/v1/problems.proto, which hides known problems so that new ones stand out. Callers are
/// authorized before they reach this class.
/// </summary>
internal sealed class ProblemApi(ProblemRegistry registry) : Proto.ProblemService.ProblemServiceBase
{
    /// <summary>
    /// The longest time for which a problem can be hidden. A problem hidden for longer would be forgotten and never fixed.
    /// </summary>
    public static readonly TimeSpan HideDurationMax = TimeSpan.FromDays(30);

    public override Task<Proto.HideProblemResponse> HideProblem(Proto.HideProblemRequest request, ServerCallContext context)
    {
        if (request.ForMs < 0 || request.ForMs > HideDurationMax.TotalMilliseconds)
            throw ApiErrors.InvalidArgument(
                "HIDDEN_TIME", $"a problem can be hidden for 0 to {HideDurationMax.TotalDays} days, not for {request.ForMs} ms.");
        var problem = registry.Hide(request.Id, TimeSpan.FromMilliseconds(request.ForMs))
            ?? throw RichError
                .Of(StatusCode.NotFound, "NO_PROBLEM", $"problem {request.Id} not found. Run mbr status to list the current problems.")
                .ToException();
        return Task.FromResult(new Proto.HideProblemResponse { Problem = problem });
    }
}
