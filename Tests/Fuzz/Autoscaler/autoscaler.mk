fuzz-autoscaler: ## fuzzes scaling policies and answers of Prometheus for FUZZ_SECONDS
	Tests/Fuzz/build.sh Tests/Fuzz/Autoscaler/FuzzAutoscaler.swift
	printf '%s' '{"scaling":{"a":{"max":9,"policy":{"cooldown":"1s","target":{"t":{"node_class":"a"}},"check":{"a":{"query":"node_percentage-allocated_cpu/a/class","strategy":{"threshold":{"lower_bound":1,"percentage":2}}},"b":{"source":"p","query":"q","strategy":{"target-value":{"target":1}}}}}}}}' >.build/fuzz-autoscaler/corpus/policy
	printf '%s' '{"status":"success","data":{"resultType":"matrix","result":[{"values":[[1,"2"]]}]}}' >.build/fuzz-autoscaler/corpus/answer
	$(call fuzz_run,autoscaler)
