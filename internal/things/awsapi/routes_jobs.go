package awsapi

import "github.com/uniomq/unio/internal/things/iot"

// jobRoutes returns the operations on jobs, of the control plane and of the jobs data plane.
func (v *Services) jobRoutes() []route {
	const executions = " /things/{thingName}/jobs"
	const jobTemplate = "jobtemplate/{jobTemplateId}"
	j := v.Jobs
	return []route{
		{
			"CreateJob", "PUT /jobs/{jobId}", job, controlPlane,
			s3Handler(v, "documentSource", j.CreateJob),
		},
		{"DescribeJob", "GET /jobs/{jobId}", job, controlPlane, callHandler(j.DescribeJob)},
		{
			"GetJobDocument", "GET /jobs/{jobId}/job-document", job, controlPlane,
			callHandler(j.GetJobDocument),
		},
		{"ListJobs", "GET /jobs", all, controlPlane, callHandler(j.ListJobs)},
		{"UpdateJob", "PATCH /jobs/{jobId}", job, controlPlane, callHandler(j.UpdateJob)},
		{"CancelJob", "PUT /jobs/{jobId}/cancel", job, controlPlane, callHandler(j.CancelJob)},
		{"DeleteJob", "DELETE /jobs/{jobId}", job, controlPlane, callHandler(j.DeleteJob)},
		{
			"DescribeJobExecution", "GET /things/{thingName}/jobs/{jobId}",
			thing, controlPlane, callHandler(j.DescribeJobExecution),
		},
		{
			"ListJobExecutionsForJob", "GET /jobs/{jobId}/things",
			job, controlPlane, callHandler(j.ListJobExecutionsForJob),
		},
		{
			"ListJobExecutionsForThing", "GET /things/{thingName}/jobs",
			thing, controlPlane, callHandler(j.ListJobExecutionsForThing),
		},
		{
			"CancelJobExecution", "PUT /things/{thingName}/jobs/{jobId}/cancel",
			thing, controlPlane, callHandler(j.CancelJobExecution),
		},
		{
			"DeleteJobExecution",
			"DELETE" + executions + "/{jobId}/executionNumber/{executionNumber}",
			thing, controlPlane, callHandler(j.DeleteJobExecution),
		},
		{
			"CreateJobTemplate", "PUT /job-templates/{jobTemplateId}",
			jobTemplate, controlPlane, s3Handler(v, "documentSource", j.CreateJobTemplate),
		},
		{
			"DescribeJobTemplate", "GET /job-templates/{jobTemplateId}",
			jobTemplate, controlPlane, callHandler(j.DescribeJobTemplate),
		},
		{
			"ListJobTemplates", "GET /job-templates",
			all, controlPlane, callHandler(j.ListJobTemplates),
		},
		{
			"DeleteJobTemplate", "DELETE /job-templates/{jobTemplateId}",
			jobTemplate, controlPlane, callHandler(j.DeleteJobTemplate),
		},
		{
			"GetPendingJobExecutions", "GET" + executions, thing, jobsDataPlane,
			callHandler(j.GetPendingJobExecutions),
		},
		{
			"StartNextPendingJobExecution", "PUT" + executions + "/$next", thing, jobsDataPlane,
			callHandler(j.StartNextPendingJobExecution),
		},
		{
			"DescribeJobExecution", "GET" + executions + "/{jobId}", thing, jobsDataPlane,
			callHandler(j.GetExecution),
		},
		{
			"UpdateJobExecution", "POST" + executions + "/{jobId}", thing, jobsDataPlane,
			callHandler(j.UpdateJobExecution),
		},
	}
}

// s3Handler is callHandler for an operation that may wait for the S3 store. If the request has the
// parameter that makes it do so, it does not hold up the tenant's other requests meanwhile.
func s3Handler[I any](
	v *Services, param string, fn func(iot.Call, *I) (iot.Object, error),
) handler {
	h := callHandler(fn)
	handle := h.handle
	h.handle = func(r *request, p params) (any, error) {
		if p[param] == nil {
			return handle(r, p)
		}
		end, err := v.Shards.BeginS3Work(r.Call)
		if err != nil {
			return nil, err
		}
		defer end()
		return handle(r, p)
	}
	return h
}
