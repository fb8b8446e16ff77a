module reserve

go 1.27
