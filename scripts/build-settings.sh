# shellcheck shell=bash
# The environment in which the launcher and test.sh run the SDK. They share the projects' bin and obj, and the compiler server.

export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 DOTNET_SKIP_FIRST_TIME_EXPERIENCE=1

# Most of these processes end before profile-guided optimization pays off. A background collector would only compete with the other
# processes. With write-protected code, the runtime maps and unmaps memory for each method that it compiles.
export DOTNET_TieredPGO=0 DOTNET_gcConcurrent=0 DOTNET_EnableWriteXorExecute=0

# MSBuild reads this as a property. A build with analyzers recompiles every project that a build without them has visited since, so
# all builds of one run must agree.
export RunAnalyzers=${RunAnalyzers:-false}

# run_msbuild ARGUMENT...
run_msbuild() (
    # The compiler allocates much and keeps little, so it is fastest with a large, fixed generation 0.
    export DOTNET_GCDynamicAdaptationMode=0 DOTNET_GCgen0size=0x4000000 DOTNET_TC_CallCountThreshold=0x400
    [[ $RunAnalyzers != false ]] || export Features=run-nullable-analysis=never
    dotnet msbuild -maxCpuCount -nodeReuse:false -p:Configuration=Release -p:RestoreLockedMode=true "$@"
)
