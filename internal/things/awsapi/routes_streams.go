package awsapi

// streamRoutes returns the operations on file streams.
func (v *Services) streamRoutes() []route {
	const path = " /streams/{streamId}"
	const stream = "stream/{streamId}"
	s := v.Streams
	return []route{
		{
			"CreateStream", "POST" + path, stream, controlPlane,
			s3Handler(v, "files", s.CreateStream),
		},
		{"DescribeStream", "GET" + path, stream, controlPlane, callHandler(s.DescribeStream)},
		{"UpdateStream", "PUT" + path, stream, controlPlane, s3Handler(v, "files", s.UpdateStream)},
		{"ListStreams", "GET /streams", all, controlPlane, callHandler(s.ListStreams)},
		{"DeleteStream", "DELETE" + path, stream, controlPlane, callHandler(s.DeleteStream)},
	}
}
